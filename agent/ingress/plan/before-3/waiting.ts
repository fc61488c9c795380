import { found, type Lines } from '../config/syntax.ts';
import { slowAnswerRules } from './slow-answers.ts';
import { beforeVersion, noteRule } from './syntax.ts';

/* Every response is awaited in Lua. If a condition waited, HAProxy 2.6 would pass the end of the connection on to the client. */

const IS_WAITING = `!${found('var(txn.answered)')}`;
/** Lua cannot see that the task has sent something else than HTTP, so the rules look for that after its first waits. */
const WAITS = 3;
const NOTE_END = noteRule('txn.has_ended', `${IS_WAITING} !${found('status')}`);

/** No rule `tcp-response` runs after these. `failureRules` run if the task gives no response. */
export function awaitingRules(failureRules: readonly string[], compressedTypes: readonly string[]): Lines {
  const waits = [...Array.from({ length: WAITS }, () => 'await_once'), 'await_answer'];
  return beforeVersion('3.0', [
    ...waits.flatMap((action) => [NOTE_END, `tcp-response content lua.${action} if ${IS_WAITING}`]),
    ...failureRules.map((rule) => `${rule} if ${IS_WAITING}`),
    ...slowAnswerRules(compressedTypes),
    'tcp-response content accept',
  ]);
}

/** `await_answer` waits until the task has begun its final response or its connection has ended. */
export const AWAIT_ANSWER = `
local function is_awaited(txn)
  return not txn:get_var('txn.has_ended') and may_answer(txn)
end

core.register_action('await_once', { 'tcp-res' }, function(txn)
  if is_awaited(txn) then await_change() end
  if has_answer(txn) then txn:set_var('txn.answered', true) end
end)

core.register_action('await_answer', { 'tcp-res' }, function(txn)
  while is_awaited(txn) do await_change() end
  txn:unset_var('txn.has_ended')
end)
`;
