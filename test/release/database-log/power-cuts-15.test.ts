import { powerCutSuite } from './power-cuts.ts';

powerCutSuite('debian');
