import { HELD_PREFIX, ROUTE_VARIABLE } from '../log-format.ts';

/** For one route on one node. Further requests are refused at once. */
const HELD_MAX = 1_000;

/**
 * Waits until the backend can use a task. It asks often at first, when a service may be starting from zero. In an old
 * worker it stops waiting, and the request goes to the newest. Lines of level `debug` are not copied to standard error.
 */
export const HOLD = `
local function now_ms()
  local now = core.now()
  return now.sec * 1000 + now.usec // 1000
end

core.register_action('hold', { 'http-req', 'tcp-req' }, function(txn, hold_ms)
  if (txn.f:sc1_conn_cur() or 0) > ${HELD_MAX} then refuse(txn, 503) end
  local start_ms, next_line_ms = now_ms(), 0
  while txn.f:be_conn_free() >= 0 and txn.sf:stopping() ~= '1' do
    local waited_ms = now_ms() - start_ms
    if waited_ms >= next_line_ms then
      core.log(core.debug, '${HELD_PREFIX}' .. txn:get_var('${ROUTE_VARIABLE}'))
      next_line_ms = waited_ms + 1000
    end
    if waited_ms >= tonumber(hold_ms) then refuse(txn, 503) end
    core.msleep(waited_ms < 2000 and 10 or 100)
  end
end, 1)
`;
