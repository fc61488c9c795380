import { MAPS } from '../config/names.ts';
import { planPath } from '../plan-files.ts';

/**
 * Makes sure that no spelling of a path avoids the rules of its route. The task gets the path without dot segments and
 * with one leading slash, and otherwise as it was sent, since signatures may cover it. `txn.path` becomes the decoded path
 * without empty segments. Some servers also take %2F and %5C for slashes, or drop what follows a semicolon in a segment.
 * A request is refused if that reading has dot segments or belongs to another route.
 * `txn.host` is unset meanwhile, so that a request finds no route if the action fails.
 */
export const NORMALIZE_PATH = String.raw`
local routes = Map.new('${planPath(MAPS.routes)}', Map._beg)

local function route_of(host, path)
  return routes:lookup(host .. path .. '/') or routes:lookup(host:gsub('^[%w_-]+%.', '*.') .. path .. '/')
end

local function decoded(text)
  return (text:gsub('%%(%x%x)', function(hex) return string.char(tonumber(hex, 16)) end))
end

local function without_dot_segments(path)
  local kept, ends_with_dots = {}, false
  for segment in path:gmatch('/([^/]*)') do
    local name = decoded(segment)
    ends_with_dots = name == '.' or name == '..'
    if name == '..' then table.remove(kept) end
    if not ends_with_dots then kept[#kept + 1] = segment end
  end
  if ends_with_dots then kept[#kept + 1] = '' end
  return (('/' .. table.concat(kept, '/')):gsub('^/+', '/'))
end

core.register_action('normalize_path', { 'http-req' }, function(txn)
  local sent, host = txn:get_var('txn.path'), txn:get_var('txn.host') or ''
  txn:unset_var('txn.host')
  if sent:find('[#\\]') or sent:find('%%00') then refuse(txn, 400) end
  local path = without_dot_segments(sent)
  local strict = path:gsub('[^/]+', function(segment) return (decoded(segment):gsub('/', '%%2F')) end):gsub('/+', '/')
  local lenient = decoded(path):gsub('\\', '/'):gsub(';[^/]*', ''):gsub('/+', '/')
  if (lenient .. '/'):find('/%.%.?/') or route_of(host, strict) ~= route_of(host, lenient) then refuse(txn, 400) end
  if path ~= sent then txn.http:req_set_path(path) end
  txn:set_var('txn.path', strict)
  txn:set_var('txn.host', host)
end)
`;
