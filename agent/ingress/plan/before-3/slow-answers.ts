import { found, type Lines } from '../config/syntax.ts';
import { beforeVersion, noteRule } from './syntax.ts';

/** WAIT_END holds once the response has ended or fills the buffer. */
const LOOK_AT_BODY = noteRule('txn.has_body', 'WAIT_END');

/**
 * Before version 2.9, HAProxy keeps the last bytes of each part until the next one comes. So it must not compress a response
 * that is sent slowly.
 */
export function slowAnswerRules(compressedTypes: readonly string[]): Lines {
  if (compressedTypes.length === 0) return [];
  const mayBeStream = [
    `{ res.fhdr(content-type) -i -m beg ${compressedTypes.join(' ')} }`,
    `!${found('res.fhdr(content-length)')}`,
    `!${found('var(txn.has_body)')}`,
  ].join(' ');
  return beforeVersion('2.9', [
    LOOK_AT_BODY,
    `tcp-response content lua.await_body if ${mayBeStream}`,
    LOOK_AT_BODY,
    `tcp-response content lua.keep_uncompressed if ${mayBeStream}`,
  ]);
}

/** How long an answer without a length may take to end, or to fill the buffer, and still be compressed. */
const BODY_WAIT_MS = 20;

/** HAProxy does not compress an answer with `no-transform`. */
export const SLOW_ANSWERS = `
core.register_action('await_body', { 'tcp-res' }, function() core.msleep(${BODY_WAIT_MS}) end)

core.register_action('keep_uncompressed', { 'tcp-res' }, function(txn)
  txn.http:res_add_header('cache-control', 'no-transform')
end)
`;
