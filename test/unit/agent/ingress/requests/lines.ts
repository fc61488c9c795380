/** The fields of a request's line, in their order. */
const FIELDS = {
  mark: 'request',
  atMs: 1_700_000_000_000,
  route: 'web/',
  server: 'task1',
  client: '192.0.2.7',
  termination: '--',
  retries: '0',
  bytesIn: 80,
  bytesOut: 500,
  durationMs: 30,
  transferMs: 10,
  taskMs: 16,
  status: 200,
  protocol: 'HTTP/1.1',
  method: 'GET',
  host: 'shop.test',
  path: '\\/cart',
  userAgent: '-',
  luaTermination: '-',
  failedTask: '-',
  laterTask: '-',
  stream: '-',
};

export type Fields = Partial<typeof FIELDS>;

/** Returns a line as HAProxy sends it. */
export function requestLine(fields: Fields = {}): string {
  return Object.values({ ...FIELDS, ...fields }).join('\t');
}
