import { OPEN_TABLE, REQUESTS_MAX, WAITING_MAX } from '../config/names.ts';

const PAUSE_MS = 100;

/**
 * Lets a request wait while the worker has as many as its memory allows. HAProxy calls the action anew after each yield, but
 * not if it aborts the request. So the waiting ones are counted anew in each second, in variables that all threads share.
 */
export const AWAIT_MEMORY = `
local function count_waiting(txn, second)
  local counted_second, count = txn:get_var('proc.waiting_second') or 0, txn:get_var('proc.waiting') or 0
  if second > counted_second then
    txn:set_var('proc.waiting_second', second)
    txn:set_var('proc.waited', second - counted_second <= 2 and count or 0)
    count = 0
  end
  local is_full = math.max(count, txn:get_var('proc.waited') or 0) >= txn:get_var('${WAITING_MAX}')
  local is_refused = is_full and txn:get_var('txn.waiting_second') == nil
  txn:set_var('proc.waiting', is_refused and count or count + 1)
  if is_refused then give_up(txn, 'RQ', 503) end
  txn:set_var('txn.waiting_second', second)
end

core.register_action('await_memory', { 'http-req' }, function(txn, wait_ms)
  if has_client_left(txn) then give_up(txn, 'CQ') end
  local waits = (txn.c:table_conn_cur(0, '${OPEN_TABLE}') or 0) >= txn:get_var('${REQUESTS_MAX}')
  txn:set_var('txn.is_held', waits)
  if not waits then return act.CONTINUE end
  local now = now_ms()
  local until_ms = txn:get_var('txn.waits_until_ms') or now + tonumber(wait_ms)
  txn:set_var('txn.waits_until_ms', until_ms)
  if now >= until_ms then give_up(txn, 'RQ', 503) end
  if txn:get_var('txn.waiting_second') ~= now // 1000 then count_waiting(txn, now // 1000) end
  act.wake_time(${PAUSE_MS})
  return act.YIELD
end, 1)
`;
