/* JavaScript, because daemons load it, too, and they strip the types only of their own modules. */
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const document = require('../../proto/gen/openapi.json');
const patterns = Object.keys(document.paths).map((path) => [
  path,
  new RegExp(`^(/v[\\d.]+)?${path.replaceAll(/\{\w+\}/g, '[^/?]+')}(\\?|$)`),
]);
let ajv;

/** Returns how a successful reply differs from the OpenAPI document; undefined if it does not, or is of one of Docker's routes. */
export function replyFault(method, target, text) {
  const path = patterns.find(
    ([each, pattern]) => pattern.test(target) && document.paths[each]?.[method.toLowerCase()],
  )?.[0];
  const operation = path && document.paths[path]?.[method.toLowerCase()];
  if (!operation) return undefined;
  const { content } = operation.responses['2XX'];
  const schema = content?.['application/json']?.schema;
  if (schema === undefined)
    return content || text === '' ? undefined : `${method} ${path} declares no reply: ${text}`;
  ajv ??= newAjv();
  const key = `${method} ${path}`;
  const validate =
    ajv.getSchema(encodeURIComponent(key)) ??
    ajv.addSchema(closed(schema), encodeURIComponent(key)).getSchema(encodeURIComponent(key));
  return validate?.(JSON.parse(text || 'null'))
    ? undefined
    : `the reply of ${key} is not as declared: ${JSON.stringify(validate?.errors)}`;
}

function newAjv() {
  const { Ajv2020 } = require('ajv/dist/2020.js');
  const own = new Ajv2020({ strict: false, validateSchema: false, code: { optimize: false } });
  for (const [name, schema] of Object.entries(document.components.schemas))
    own.addSchema(closed(schema), name);
  return own;
}

/** The document allows fields that later releases may add. This release must have none. */
function closed(schema) {
  return JSON.parse(JSON.stringify(schema).replaceAll('#/components/schemas/', ''), (_key, value) =>
    value?.type === 'object' && value.properties ? { additionalProperties: false, ...value } : value,
  );
}
