import { SOCKETS } from '../config/names.ts';

/**
 * Asks another service whether a request is admitted, with the headers that Authelia and oauth2-proxy expect. The question
 * passes the frontend `auth`, which balances, retries and holds it like any request. The PROXY header names the route in
 * its field for a unique id (sections 2.2 and 2.2.5 of that protocol). A response for the client must fit into one buffer.
 */
export const FORWARD_AUTH = String.raw`
local NOT_COPIED = {
  connection = true, ['keep-alive'] = true, ['content-length'] = true, ['transfer-encoding'] = true,
  te = true, trailer = true, upgrade = true, expect = true, ['accept-encoding'] = true,
  ['x-forwarded-method'] = true, ['x-forwarded-uri'] = true, ['x-original-method'] = true, ['x-original-url'] = true,
  ['x-original-uri'] = true,
}

local function proxy_header(route)
  local addresses = string.pack('>I4I4I2I2', 0x7f000001, 0x7f000001, 0, 0)
  return '\r\n\r\n\0\r\nQUIT\n\x21\x11' .. string.pack('>s2', addresses .. string.pack('>Bs2', 5, route))
end

local function question(txn, path)
  local lines = {
    'GET ' .. path .. ' HTTP/1.1',
    'connection: close',
    'x-forwarded-method: ' .. txn.sf:method(),
    'x-forwarded-uri: ' .. txn.sf:pathq(),
  }
  for name, values in pairs(txn.http:req_get_headers()) do
    for at = 0, NOT_COPIED[name] and -1 or #values do lines[#lines + 1] = name .. ': ' .. values[at] end
  end
  return table.concat(lines, '\r\n') .. '\r\n\r\n'
end

-- Returns the status, the headers and their size, or nil. Informational answers are skipped.
local function read_head(socket)
  local status = tonumber((socket:receive('*l') or ''):match('^HTTP/1%.%d (%d%d%d)'))
  local headers, bytes = {}, 0
  while status do
    local line = socket:receive('*l')
    if line == nil then return nil end
    if line == '' and status < 200 then return read_head(socket) end
    if line == '' then return status, headers, bytes end
    local name, value = line:match('^([^:]+):%s*(.*)$')
    name, bytes = name:lower(), bytes + #line + 8
    headers[name] = headers[name] or {}
    table.insert(headers[name], value)
  end
end

-- Returns nil if the body is incomplete or longer than bytes_max.
local function read_body(socket, headers, bytes_max)
  if headers['transfer-encoding'] == nil then
    local length = tonumber(headers['content-length'] and headers['content-length'][1] or 0)
    return length == 0 and '' or length <= bytes_max and socket:receive(length) or nil
  end
  local body = ''
  while true do
    local length = tonumber((socket:receive('*l') or ''):match('^%x+') or '', 16)
    if length == nil or #body + length > bytes_max then return nil end
    if length == 0 then return body end
    body = body .. (socket:receive(length + 2) or ''):sub(1, length)
  end
end

local function admit(txn, headers, copied_names)
  for name in copied_names:gmatch('[^,]+') do
    for _, value in ipairs(headers[name] or {}) do txn.http:req_add_header(name, value) end
  end
  if headers['set-cookie'] then txn:set_var('txn.auth_cookies', table.concat(headers['set-cookie'], '\n')) end
  txn:set_var('txn.authorized', true)
end

core.register_action('forward_auth', { 'http-req' }, function(txn, path, copied_names, timeout_ms)
  local socket = core.tcp()
  socket:settimeout(tonumber(timeout_ms) / 1000)
  if not socket:connect('${SOCKETS.auth}') then return end
  socket:send(proxy_header(txn:get_var('txn.auth_route')) .. question(txn, path))
  local status, headers, head_bytes = read_head(socket)
  local body = status and status >= 300 and read_body(socket, headers, READ_BYTES_MAX - head_bytes)
  socket:close()
  if status == nil then return end
  if status < 300 then return admit(txn, headers, copied_names) end
  for name in pairs(NOT_COPIED) do headers[name] = nil end
  txn:done({ status = status, headers = headers, body = body or '' })
end, 3)

core.register_action('add_auth_cookies', { 'http-res' }, function(txn)
  for cookie in txn:get_var('txn.auth_cookies'):gmatch('[^\n]+') do txn.http:res_add_header('set-cookie', cookie) end
end)
`;
