import { sourceSuite } from '../../integration/agent/volumes/database/source-suite.ts';

sourceSuite('conda');
