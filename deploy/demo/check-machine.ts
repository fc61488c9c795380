/** The first step of `npm start`: ends with 1, before anything is installed, if the demo cannot run on this machine. */
import { whyNoContainers } from '../local/requirements.ts';

const refusal = await whyNoContainers();
if (refusal !== undefined) {
  console.error(`${refusal}\nWithout containers, \`npm run sim\` runs simulated clusters in one process.`);
  process.exitCode = 1;
}
