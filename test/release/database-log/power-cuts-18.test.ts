import { powerCutSuite } from './power-cuts.ts';

powerCutSuite('conda');
