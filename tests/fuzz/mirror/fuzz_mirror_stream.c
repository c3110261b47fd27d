/* The frames of a mirror's stream, and its HELLO: the messages do not depend on how the bytes are
 * cut into reads, and whatever decodes also survives encoding. */
#include "fuzz.h"

#include "base/hash.h"
#include "mirror/format/sender_receiver_messages.h"

static void check_hello(struct slice bytes)
{
    static struct hello hello, again;
    struct buf encoded = {0};
    if (!hello_decode((struct message){.bytes = bytes}, &hello))
        return;
    bool valid = hello_decode(hello_encode(&hello, &encoded), &again);
    assert(valid && again.mirror == hello.mirror && again.offer_count == hello.offer_count &&
           strcmp(again.directory, hello.directory) == 0);
    buf_free(&encoded);
}

/* Decodes a stream that arrives `step` bytes at a time, and returns a hash of the outcome. */
static uint64_t decode(struct slice bytes, size_t step)
{
    struct stream_decoder decoder = {0};
    struct message message;
    enum stream_verdict verdict = STREAM_INCOMPLETE;
    uint64_t hash = 0;
    for (size_t taken = 0, end = 0; end < bytes.size && verdict != STREAM_DAMAGED;) {
        end = min_size(end + step, bytes.size);
        struct slice input = slice_of(bytes.data + taken, end - taken);
        while ((verdict = stream_decode(&decoder, &input, &message)) == STREAM_MESSAGE ||
               verdict == STREAM_PART) {
            assert(verdict == STREAM_MESSAGE || message_is_long(message.type));
            assert(message.type > MESSAGE_PING && message.type < MESSAGE_TYPES);
            hash = hash64_seeded(message.bytes, hash + message.type + message.a + message.b);
        }
        taken = end - input.size;
    }
    buf_free(&decoder.bytes);
    return hash + verdict;
}

void fuzz_one(struct slice bytes)
{
    if (bytes.size == 0)
        return;
    assert(decode(bytes, bytes.size) == decode(bytes, 29));
    check_hello(bytes);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static struct hello hello = {
        7, "photos/2026", {{7, 1, true, 3}, {7, 2, false, 3}}, 2, {"cluster", 5}, 0, true, true};
    uint64_t position = 0;
    if (prng_below(prng, 3) == 0) {
        hello_encode(&hello, out);
        return;
    }
    /* The checksums are right, but the frames may break every other rule. */
    for (uint64_t count = 1 + prng_below(prng, 4); count > 0; count--) {
        struct message frame = {(enum message_type)prng_below(prng, MESSAGE_TYPES + 1),
                                prng_next(prng), prng_below(prng, 3),
                                slice_str(prng_below(prng, 3) == 0 ? "some bytes" : "")};
        stream_encode(out, &position, &frame, prng_below(prng, 5) == 0);
    }
}
