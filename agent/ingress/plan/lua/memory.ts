import {
  MEASURED_SECOND,
  MEASURED_STREAMS,
  OPEN_TABLE,
  REQUESTS_MAX,
  RESPONDING_TABLE,
  UNWATCHED,
  WAITING_MAX,
  WAITING_SECOND,
} from '../config/names.ts';
import { ROUTE_VARIABLE } from '../log-format.ts';
import { WORKER_SOCKET } from '../plan-files.ts';

const PAUSE_MS = 100;

/**
 * Lets a request wait while the worker has as many as its memory allows. HAProxy calls the action anew after each yield, but
 * not if it aborts the request. So the waiting ones are counted anew in each second, in variables that all threads share.
 */
export const AWAIT_MEMORY = `
local function count_waiting(txn, second)
  local counted_second, count = txn:get_var('${WAITING_SECOND}') or 0, txn:get_var('proc.waiting') or 0
  if second > counted_second then
    txn:set_var('${WAITING_SECOND}', second)
    txn:set_var('proc.waited', second - counted_second <= 2 and count or 0)
    count = 0
  end
  local is_full = math.max(count, txn:get_var('proc.waited') or 0) >= txn:get_var('${WAITING_MAX}')
  local is_refused = is_full and txn:get_var('txn.waiting_second') == nil
  txn:set_var('proc.waiting', is_refused and count or count + 1)
  if is_refused then give_up(txn, 'RQ', 503) end
  txn:set_var('txn.waiting_second', second)
end

-- A route with many requests that have no response gets only half of the room, so that hanging tasks stop no other route.
local function must_wait(txn)
  local streams = txn:get_var('${MEASURED_STREAMS}')
  local room = txn:get_var('${REQUESTS_MAX}') - streams
  local open = (txn.c:table_conn_cur(0, '${OPEN_TABLE}') or 0) - streams
  local responding = txn.c:table_conn_cur(txn:get_var('${ROUTE_VARIABLE}'), '${RESPONDING_TABLE}') or 0
  -- Requests that wait behind downloads have no response either.
  local hangs = txn.f:be_conn() - responding > room / 3 and responding - streams < room / 6
  return open >= (hangs and room / 2 or room)
end

core.register_action('await_memory', { 'http-req' }, function(txn, wait_ms)
  if has_client_left(txn) then give_up(txn, 'CQ') end
  local waits = must_wait(txn)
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

const UNWATCHED_SECONDS = 10;

/**
 * Widens the limits once the daemon has stopped moving them. Those of a crowded moment would keep the routes closed after the
 * crowd has left. Lua has no access to limits, so it uses the worker's socket.
 */
export const WIDEN_UNWATCHED_LIMITS = String.raw`
local function ask_worker(commands)
  local socket = core.tcp()
  if not socket:connect('unix@${WORKER_SOCKET}') then return '' end
  socket:send('experimental-mode on;' .. commands .. '\n')
  local output = socket:receive('*a')
  socket:close()
  return output or ''
end

local function number_in(variable)
  return tonumber(ask_worker('get var ' .. variable):match('value=<(%d+)>') or 0)
end

local function widen_unwatched_limits()
  if math.abs(os.time() - number_in('${MEASURED_SECOND}')) < ${UNWATCHED_SECONDS} then return end
  local requests = number_in('${MEASURED_STREAMS}') + tonumber(os.getenv('${UNWATCHED.requests}'))
  ask_worker('set var ${REQUESTS_MAX} int(' .. requests .. ');' .. os.getenv('${UNWATCHED.connections}'))
end

if core.thread == 1 then
  core.register_task(function()
    core.sleep(${UNWATCHED_SECONDS})
    while core.get_info().Stopping == 0 do
      widen_unwatched_limits()
      core.sleep(${UNWATCHED_SECONDS / 2})
    end
  end)
end
`;
