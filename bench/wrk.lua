-- Prints wrk's result as JSON. With a value and a number of keys as arguments, it sends puts. With 28 hex digits and a
-- log index as well, it sends them in sessions whose IDs begin with those digits. Needs a single thread.

-- wrk does not tell which request a response belongs to. So the sessions take turns, and each acknowledges with a lag.
local SESSIONS, ACKNOWLEDGE_LAG = 128, 16
local load_thread
duplicates = 0

function setup(thread)
  load_thread = thread
end

function init(args)
  if #args == 0 then return end
  local value, keys, session_prefix, opened_at, sent = args[1], tonumber(args[2]), args[3], args[4], 0
  -- Only writes define `request`: without it, wrk builds its request once.
  request = function()
    if session_prefix then
      local sequence = math.floor(sent / SESSIONS) + 1
      wrk.headers["raft-session"] = string.format("%s%04x", session_prefix, sent % SESSIONS)
      wrk.headers["raft-sequence"] = sequence
      wrk.headers["raft-acknowledged"] = math.max(1, sequence - ACKNOWLEDGE_LAG)
      wrk.headers["raft-session-opened"] = opened_at
    end
    sent = sent + 1
    local body = string.format('{"op":"put","key":"key%08d","value":"%s"}', sent % keys, value)
    return wrk.format("POST", nil, nil, body)
  end
  if not session_prefix then return end
  -- A deduplicated put succeeds, but repeats the index of an earlier one.
  local seen = {}
  response = function(status, _, body)
    if status ~= 200 then return end
    local index = tonumber(body:match('"index":(%d+)'))
    if seen[index] then duplicates = duplicates + 1 end
    seen[index] = true
  end
end

function done(summary, latency)
  local e = summary.errors
  print(string.format('{"requests":%d,"perSecond":%f,"p99Ms":%f,"errors":%d}', summary.requests,
    summary.requests / summary.duration * 1e6, latency:percentile(99) / 1000,
    e.connect + e.read + e.write + e.status + e.timeout + load_thread:get("duplicates")))
end
