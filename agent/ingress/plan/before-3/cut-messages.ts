import { STREAM_VARIABLE, TERMINATION_VARIABLE } from '../log-format.ts';
import { beforeVersion } from './syntax.ts';

export const CUT_RULES = beforeVersion('3.0', [
  'filter lua.cut_messages',
  'http-after-response set-var(txn.replied) bool(true) if { status ge 200 } || { status 101 }',
  'http-request set-var(txn.is_h2) bool(true) if { req.ver 2.0 }',
]);

/**
 * Corrects two faults of HAProxy 2.6 when a task ends in the middle of a message. No rule runs then, but filters do.
 * - During an upload, it closes the client's connection or refuses its stream, and the client sends the request again. The
 *   filter answers 502.
 * - During an answer, it ends the stream of HTTP/2 as if the answer were whole. The filter's 502 is a second head then, which
 *   makes the stream malformed for every client (RFC 9113, section 8.1.1). Events may end anywhere, and gRPC has its trailers.
 */
export const CUT_MESSAGES = `
local CutMessages = { id = 'cut messages', flags = filter.FLT_CFG_FL_HTX }
CutMessages.__index = CutMessages

function CutMessages:new()
  return setmetatable({}, CutMessages)
end

function CutMessages:http_headers(txn, message)
  self.lacks_end = message:is_resp() and txn:get_var('txn.is_h2') and not message:eom() and txn.f:status() >= 200
    and not txn:get_var('${STREAM_VARIABLE}')
  if self.lacks_end then filter.register_data_filter(self, message.channel) end
end

-- Without this, HAProxy does not advance the filter's offset, and never ends an answer that came in parts.
function CutMessages:http_payload() end

function CutMessages:http_end()
  self.lacks_end = false
end

-- HAProxy calls this again after an answer.
function CutMessages:end_analyze(txn, channel)
  if self.has_ended or not channel:is_resp() then return end
  self.has_ended = true
  if txn:get_var('txn.replied') and not self.lacks_end or has_client_left(txn) then return end
  txn:set_var('${TERMINATION_VARIABLE}', self.lacks_end and 'SD' or 'SH')
  refuse(txn, 502)
end

core.register_filter('cut_messages', CutMessages, function(class) return class end)
`;
