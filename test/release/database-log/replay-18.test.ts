import { replaySuite } from '../../integration/agent/volumes/database/replay-suite.ts';

replaySuite('conda');
