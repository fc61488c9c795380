/** Writes the generated pages of docs/, the OpenAPI document and the copy of the lock file. With `--check`, only reports whether they are current. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOCK_COPY, lockText, readLock } from '../../node/client/locked.mjs';
import { apiPage } from './api-page.ts';
import { cliPage } from './cli-page.ts';
import { composePage } from './compose-page.ts';
import { configurationPage } from './configuration.ts';
import { labelsPage } from './labels-page.ts';
import { metricsPage } from './metrics-page.ts';
import { openApi } from './open-api.ts';
import { ownApiPage } from './own-api-page.ts';
import { policyPage } from './policy-page.ts';

const DOCS = join(import.meta.dirname, '../../../docs/reference');
const api = openApi();

for (const [name, text] of Object.entries({
  'configuration.md': configurationPage(),
  'api.md': apiPage(),
  'shoal-api.md': ownApiPage(api),
  '../../proto/gen/openapi.json': `${JSON.stringify(api, undefined, 1).replaceAll(/\n {4,}|\n {3}(?=})/g, '')}\n`,
  [`../../${LOCK_COPY}`]: lockText(readLock(join(DOCS, '../..'))),
  'labels.md': labelsPage(),
  'cli.md': cliPage(),
  'compose.md': composePage(),
  'metrics.md': metricsPage(),
  'policy.md': policyPage(),
})) {
  const file = join(DOCS, name);
  if (!process.argv.includes('--check')) writeFileSync(file, text);
  else if (readFileSync(file, 'utf8') !== text) {
    console.error(
      `docs/reference/${name} is not what the program says: run \`npm run gen\` and commit the result`,
    );
    process.exitCode = 1;
  }
}
