-- A script for wrk with one thread: wrk ... -- TARGETS METHOD SIZE SECONDS. It sends one request for each
-- line of the file TARGETS, with a random body of SIZE bytes. After the last response, or after SECONDS,
-- it prints "rate" and the responses per second. A response that is no success ends it without a rate.
local ffi = require("ffi")
ffi.cdef [[
struct bench_time { long seconds, nanoseconds; };
int clock_gettime(int clock, struct bench_time *time);
]]

local CLOCK_MONOTONIC, NEVER_MS = 1, 1e7
local HEAD_MAX = 4096
local STAMP_EVERY = 4096 -- bytes; Garage stores equal blocks only once

local targets, method, size, seconds = {}
local buffer -- HEAD_MAX bytes for the headers, and then the body
local began
local allowed, answered = 0, 0
local built = -1 -- wrk builds one request that it does not send

local function now()
    local time = ffi.new("struct bench_time")
    ffi.C.clock_gettime(CLOCK_MONOTONIC, time)
    return tonumber(time.seconds) + tonumber(time.nanoseconds) / 1e9
end

local function finish(line, status)
    print(line)
    io.stdout:flush()
    os.exit(status)
end

function init(args)
    for line in io.lines(args[1]) do targets[#targets + 1] = line end
    method, size, seconds = args[2], tonumber(args[3]), tonumber(args[4])
    buffer = ffi.new("char[?]", HEAD_MAX + size)
    ffi.copy(buffer + HEAD_MAX, io.open("/dev/urandom", "rb"):read(size), size)
end

-- wrk calls this before each request. A connection for which no target is left stays idle.
function delay()
    began = began or now()
    allowed = allowed + 1
    return allowed <= #targets and 0 or NEVER_MS
end

function request()
    built = built + 1
    local head = wrk.format(method, targets[math.max(built, 1)])
    if size == 0 then return head end
    head = head:sub(1, -3) .. "Content-Length: " .. size .. "\r\n\r\n"
    for at = 0, size - 1, STAMP_EVERY do ffi.cast("int32_t *", buffer + HEAD_MAX + at)[0] = built end
    ffi.copy(buffer + HEAD_MAX - #head, head, #head)
    return ffi.string(buffer + HEAD_MAX - #head, #head + size)
end

function response(status, _, body)
    if status >= 300 then finish(status .. " " .. body:sub(1, 500), 1) end
    answered = answered + 1
    local elapsed = now() - began
    if answered == #targets or elapsed >= seconds then finish("rate " .. answered / elapsed, 0) end
end
