import { SOCKETS } from '../config/names.ts';
import { HELD_PREFIX, ROUTE_VARIABLE } from '../log-format.ts';

/** For one route on one node. Further requests are refused at once. */
const HELD_MAX = 1_000;

/**
 * Waits until the backend can use a task. It asks often at first, when a service may be starting from zero. In an old
 * worker it stops waiting, and the request goes to the newest. Lines of level `debug` are not copied to standard error.
 *
 * In mode `tcp`, a busy HAProxy 2.6 forgets to end the sleep of an action. So a connection waits for the lines of a
 * service instead, which has a timer of its own.
 */
export const HOLD = String.raw`
local function now_ms()
  local now = core.now()
  return now.sec * 1000 + now.usec // 1000
end

local function pause_ms(waited_ms)
  return waited_ms < 2000 and 10 or 100
end

-- Returns the time waited so far, or nil if the wait is over.
local function hold(txn, hold_ms)
  if txn.f:be_conn_free() < 0 or txn.sf:stopping() == '1' then return nil end
  if txn:get_var('txn.held_since_ms') == nil then
    if (txn.f:sc1_conn_cur() or 0) > ${HELD_MAX} then give_up(txn, 'PQ', 503) end
    txn:set_var('txn.held_since_ms', now_ms())
  end
  local waited_ms = now_ms() - txn:get_var('txn.held_since_ms')
  if waited_ms >= (txn:get_var('txn.next_line_ms') or 0) then
    core.log(core.debug, '${HELD_PREFIX}' .. txn:get_var('${ROUTE_VARIABLE}'))
    txn:set_var('txn.next_line_ms', waited_ms + 1000)
  end
  if waited_ms >= tonumber(hold_ms) then give_up(txn, 'sQ', 503) end
  return waited_ms
end

-- HAProxy calls this anew after each yield, also when the client leaves. It would abort a sleep with an alert.
core.register_action('hold_request', { 'http-req' }, function(txn, hold_ms)
  if has_client_left(txn) then give_up(txn, 'CQ') end
  local waited_ms = hold(txn, hold_ms)
  txn:set_var('txn.is_held', waited_ms ~= nil)
  if waited_ms == nil then return act.CONTINUE end
  act.wake_time(pause_ms(waited_ms))
  return act.YIELD
end, 1)

-- Runs if HAProxy has refused the yield, as it does once the client has left. Lua cannot see that behind a large body.
core.register_action('drop_held', { 'http-req' }, function(txn) give_up(txn, 'CQ') end)

core.register_action('drop_if_left', { 'tcp-req' }, function(txn)
  if has_client_left(txn) then txn:done() end
end)

core.register_action('hold_connection', { 'tcp-req' }, function(txn, hold_ms)
  local waited_ms = hold(txn, hold_ms)
  local ticks = core.tcp()
  local is_ticking = ticks:connect('${SOCKETS.ticks}')
  while waited_ms do
    is_ticking = is_ticking and ticks:receive('*l')
    if not is_ticking then core.msleep(pause_ms(waited_ms)) end
    waited_ms = hold(txn, hold_ms)
  end
  ticks:close()
end, 1)

core.register_service('ticks', 'tcp', function(applet)
  local start_ms = now_ms()
  while true do
    core.msleep(pause_ms(now_ms() - start_ms))
    applet:send('\n')
  end
end)
`;
