import { fromCondaForge } from './conda-forge.ts';

/** HashiCorp's Nomad. */
export const NOMAD = fromCondaForge('nomad', { nomad: '1.11.3' });
