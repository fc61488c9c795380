/* Preloaded into the programs of end-to-end tests. Ends a daemon whose reply differs from the OpenAPI document. */
if (process.argv[1]?.endsWith('/shoald.ts')) {
  const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);
  const { prototype } = process.getBuiltinModule('node:http').ServerResponse;
  const { end } = prototype;
  prototype.end = function (body, ...rest) {
    const { method, url } = this.req;
    const isChecked = this.statusCode < 300 && Buffer.isBuffer(body) && /\/shoal\/|\/rotate/.test(url);
    const fault = isChecked && require('../open-api.mjs').replyFault(method, url, body.toString());
    if (!fault) return end.call(this, body, ...rest);
    console.error(fault);
    process.exit(1);
  };
}
