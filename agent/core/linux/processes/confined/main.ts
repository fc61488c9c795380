import { launch } from './launch.ts';

/* Entry point of a launcher that has no work of its own. */

launch();
