/**
 * Turns the other spellings with which a trusted proxy describes the client into X-Forwarded-For and -Proto: Forwarded (RFC 7239),
 * X-Real-IP, X-Forwarded-Scheme and -Ssl, addresses in brackets, and the schemes of WebSockets. A hop whose address is missing
 * stays in the list as `unknown`.
 */
export const READ_FORWARDED = `
local SCHEMES = { http = 'http', ws = 'http', off = 'http', https = 'https', wss = 'https', on = 'https' }

local function items_of(lines)
  local items = {}
  for at = 0, lines and #lines or -1 do
    for item in (lines[at] .. ','):gmatch('([^,]*),') do items[#items + 1] = item:match('^%s*(.*%S)') or '' end
  end
  return items
end

local function parameters_of(items, name)
  local values = {}
  for at, item in ipairs(items) do values[at] = (';' .. item:lower()):match(';%s*' .. name .. '="?([^";]*)') or '' end
  return table.concat(values) == '' and {} or values
end

local function first_filled(...)
  for _, list in ipairs({ ... }) do
    if #list > 0 then return list end
  end
  return {}
end

core.register_action('read_forwarded', { 'http-req' }, function(txn)
  local headers = txn.http:req_get_headers()
  local function items(name) return items_of(headers[name]) end
  local hops = first_filled(items('x-forwarded-for'), parameters_of(items('forwarded'), 'for'), items('x-real-ip'))
  for at, hop in ipairs(hops) do hops[at] = hop:match('^"?%[([%x:.]+)%]') or hop:match('[^"]+') or 'unknown' end
  if #hops > 0 then txn.http:req_set_header('x-forwarded-for', table.concat(hops, ', ')) end
  local schemes = first_filled(
    items('x-forwarded-proto'), parameters_of(items('forwarded'), 'proto'), items('x-forwarded-scheme'), items('x-forwarded-ssl'))
  local scheme = SCHEMES[(schemes[1] or ''):lower()]
  if scheme then txn.http:req_set_header('x-forwarded-proto', scheme) end
end)
`;
