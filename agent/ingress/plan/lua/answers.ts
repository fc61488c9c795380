import { STATUS_TEXTS } from '../config/names.ts';
import { HTML_TYPE, pageFile } from '../config/pages.ts';
import { planPath } from '../plan-files.ts';

const TEXTS = Object.entries(STATUS_TEXTS).map(([status, text]) => `[${status}] = '${text}'`);

/** Defines `refuse`, which ends a request with an error page, or closes a connection in mode `tcp`. It does not return. */
export const REFUSE = String.raw`
local STATUS_TEXTS = { ${TEXTS.join(', ')} }

-- Pages are in the run-time directory, so reading one does not block.
local function read_page(path)
  local file = io.open(path, 'rb')
  if file == nil then return nil end
  local page = file:read('a')
  file:close()
  return page
end

local function refuse(txn, status)
  local page = read_page(string.format('${planPath(pageFile('%d', '%s'))}', status, txn.sf:be_name()))
  txn:done({
    status = status,
    headers = { ['content-type'] = { page and '${HTML_TYPE}' or 'text/plain' }, ['cache-control'] = { 'no-store' } },
    body = page or status .. ' ' .. STATUS_TEXTS[status] .. '\n',
  })
end
`;

/** Chooses a canary for a request with the forcing header. The header comes from a map, so that an update needs no reload. */
export const FORCE_CANARY = `
core.register_action('force_canary', { 'http-req' }, function(txn)
  local name, value, ids = txn:get_var('txn.canaries'):match('^(%S+) (%S+) (.+)$')
  if txn.f:req_fhdr(name) ~= value then return end
  local tasks = {}
  for id in ids:gmatch('%S+') do tasks[#tasks + 1] = id end
  txn:set_var('txn.task', tasks[math.random(#tasks)])
end)
`;

export const MAINTENANCE_PAGE = `
core.register_service('maintenance_page', 'http', function(applet)
  local page = assert(read_page(applet:get_var('txn.page')))
  applet:set_status(503)
  applet:add_header('content-type', '${HTML_TYPE}')
  applet:add_header('cache-control', 'no-store')
  applet:add_header('content-length', tostring(#page))
  applet:start_response()
  if applet.method ~= 'HEAD' then applet:send(page) end
end)
`;

/** HAProxy 3.0 notices only with its next line that the daemon's socket for the log has closed, and loses that line. */
export const WAKE_LOG = 'wake log';
export const WAKE_LOG_COMMAND = `
core.register_cli({ 'wake', 'log' }, 'wake log : send a line that is no request', function() core.log(core.debug, 'wake') end)
`;
