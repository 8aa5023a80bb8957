-- Prints wrk's result as JSON. With a value and a number of keys as arguments, it sends puts.

function init(args)
  if #args == 0 then return end
  local value, keys, sent = args[1], tonumber(args[2]), 0
  -- Only writes define `request`: without it, wrk builds its request once.
  request = function()
    sent = sent + 1
    local body = string.format('{"op":"put","key":"key%08d","value":"%s"}', sent % keys, value)
    return wrk.format("POST", nil, nil, body)
  end
end

function done(summary, latency)
  local e = summary.errors
  print(string.format('{"requests":%d,"perSecond":%f,"p99Ms":%f,"errors":%d}', summary.requests,
    summary.requests / summary.duration * 1e6, latency:percentile(99) / 1000,
    e.connect + e.read + e.write + e.status + e.timeout))
end
