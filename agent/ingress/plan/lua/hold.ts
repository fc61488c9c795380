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

local function pause(waited_ms)
  core.msleep(waited_ms < 2000 and 10 or 100)
end

local function hold(txn, hold_ms, wait)
  local start_ms, next_line_ms = now_ms(), 0
  while txn.f:be_conn_free() >= 0 and txn.sf:stopping() ~= '1' do
    local waited_ms = now_ms() - start_ms
    if waited_ms >= next_line_ms then
      core.log(core.debug, '${HELD_PREFIX}' .. txn:get_var('${ROUTE_VARIABLE}'))
      next_line_ms = waited_ms + 1000
    end
    if waited_ms >= tonumber(hold_ms) then return false end
    wait(waited_ms)
  end
  return true
end

local function is_crowded(txn)
  return (txn.f:sc1_conn_cur() or 0) > ${HELD_MAX}
end

core.register_action('hold_request', { 'http-req' }, function(txn, hold_ms)
  if is_crowded(txn) or not hold(txn, hold_ms, pause) then refuse(txn, 503) end
end, 1)

core.register_action('hold_connection', { 'tcp-req' }, function(txn, hold_ms)
  if is_crowded(txn) then refuse(txn, 503) end
  local ticks = core.tcp()
  local is_ticking = ticks:connect('${SOCKETS.ticks}')
  local has_task = hold(txn, hold_ms, function(waited_ms)
    is_ticking = is_ticking and ticks:receive('*l')
    if not is_ticking then pause(waited_ms) end
  end)
  ticks:close()
  if not has_task then refuse(txn, 503) end
end, 1)

core.register_service('ticks', 'tcp', function(applet)
  local start_ms = now_ms()
  while true do
    pause(now_ms() - start_ms)
    applet:send('\n')
  end
end)
`;
