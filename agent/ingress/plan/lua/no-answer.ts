import { RETRIES_MAX } from '../config/names.ts';
import { FAILED_TASK_VARIABLE, TERMINATION_VARIABLE } from '../log-format.ts';

/** For the 8 bytes that HAProxy stores beside each header and part of a body. */
const OVERHEAD_BYTES_MAX = 16_384;
/** The two clocks that measure a timeout may be read this far apart. */
const CLOCK_SLACK_MS = 20;

/**
 * Defines what Lua knows about the end of a request. `give_up` answers with a status, or with nothing, and does not return.
 * Only `done` without an answer makes HAProxy 2.6 end a request that has a filter and may be repeated; it then logs no status.
 * A channel takes no more bytes if the client has left or if it is full.
 */
export const GIVE_UP = `
local function has_client_left(txn)
  return not txn.req:may_recv() and txn.req:input() + txn.req:output() < READ_BYTES_MAX - ${OVERHEAD_BYTES_MAX}
end

local function give_up(txn, termination, status)
  txn:set_var('${TERMINATION_VARIABLE}', termination)
  if status then pcall(refuse, txn, status) end
  txn:done()
end
`;

/** HAProxy 2.6 does not resume an action if the client leaves just as the task's connection is made. */
const WAKE_MS = 30_000;

/** In HAProxy's buffer, a first line takes 32 bytes and its reason phrase. Two take more than this, and one less. */
const FIRST_LINE_BYTES_MAX = 60;

/**
 * Ends a request that its task has left without a final response. If the action returns without one, HAProxy sends the request
 * again.
 *
 * HAProxy shows only the first head in its buffer. After an interim one, such as 103, the length tells whether another has come.
 */
export const NO_ANSWER = `
local function has_second_head(txn)
  local bytes = txn.res:input()
  for name, values in pairs(txn.http:res_get_headers()) do
    for _, value in pairs(values) do bytes = bytes - #name - #value end
  end
  return bytes > ${FIRST_LINE_BYTES_MAX}
end

local function has_answer(txn)
  local status = txn.f:status()
  return status and (status >= 200 or status == 101 or has_second_head(txn))
end

local function await_change()
  act.wake_time(${WAKE_MS})
  coroutine.yield()
end

local function may_answer(txn)
  return txn.res:may_recv() and not has_answer(txn)
end

core.register_action('no_answer', { 'tcp-res' }, function(txn)
  while txn.f:status() and may_answer(txn) do await_change() end
  if has_answer(txn) then return end
  if has_client_left(txn) then give_up(txn, 'CH') end
  local waited_ms = txn.f:date(0, 'ms') - txn:get_var('txn.sent_ms')
  if waited_ms >= txn.f:cur_server_timeout() - ${CLOCK_SLACK_MS} then give_up(txn, 'sH', 504) end
  if txn.f:status() or not txn:get_var('txn.may_repeat') then give_up(txn, 'SH', 502) end
  if tonumber(txn:get_var('txn.retries')) >= ${RETRIES_MAX} then give_up(txn, 'SH', 502) end
  txn:set_var('${FAILED_TASK_VARIABLE}', txn.f:srv_name())
  txn:unset_var('txn.may_repeat')
  txn:unset_var('txn.sent_ms')
  -- No kept connection has this value.
  txn:set_var('txn.pool', txn.f:uuid())
end)
`;
