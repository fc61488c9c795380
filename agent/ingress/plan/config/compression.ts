import { found, type Lines, noteRule } from './syntax.ts';

/** Streams such as `text/event-stream` are left out, since some clients wait for the end of a compressed body. */
const COMPRESSED_TYPES = [
  ...['html', 'plain', 'css', 'javascript', 'xml', 'csv', 'markdown'].map((type) => `text/${type}`),
  ...[
    'json',
    'javascript',
    'xml',
    'wasm',
    'xhtml+xml',
    'rss+xml',
    'atom+xml',
    'ld+json',
    'manifest+json',
  ].map((type) => `application/${type}`),
  'image/svg+xml',
];

const MAY_BE_STREAM = [
  `{ res.fhdr(content-type) -i -m beg ${COMPRESSED_TYPES.join(' ')} }`,
  `!${found('res.fhdr(content-length)')}`,
  `!${found('var(txn.has_body)')}`,
].join(' ');
/** WAIT_END holds once the answer has ended or fills the buffer. */
const LOOK_AT_BODY = noteRule('txn.has_body', 'WAIT_END');

/**
 * Before version 2.9, HAProxy keeps the last bytes of each part until the next one comes. So it must not compress an answer
 * that is sent slowly.
 */
const SLOW_ANSWER_RULES: Lines = [
  '.if !version_atleast(2.9)',
  LOOK_AT_BODY,
  `tcp-response content lua.await_body if ${MAY_BE_STREAM}`,
  LOOK_AT_BODY,
  `tcp-response content lua.keep_uncompressed if ${MAY_BE_STREAM}`,
  '.endif',
];

export const COMPRESSION_RULES: Lines = [
  ...SLOW_ANSWER_RULES,
  'filter compression',
  'compression algo gzip',
  `compression type ${COMPRESSED_TYPES.join(' ')}`,
];
