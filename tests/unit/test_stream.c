/* Streams: frames of any size arrive whole and in order, however the socket cuts them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bulk_buffer.h"
#include "base/prng.h"
#include "io/net/stream.h"
#include "wire/pack.h"

#include <sys/socket.h>
#include <unistd.h>

enum { FRAMES = 40, SEEDS = 12 };

/* A reply with one value, or with many that are too small to announce the frame's size. */
static struct blob *random_frame(struct prng *prng, uint32_t id)
{
    static const size_t sizes[] = {1, 300, 5000, SMALL_VALUE_MAX, 70000, 1 << 20, 3 << 20};
    size_t size = 1 + prng_below(prng, sizes[prng_below(prng, ARRAY_COUNT(sizes))]);
    uint32_t count = prng_below(prng, 3) == 0 ? (uint32_t)size / 500 + 1 : 1;
    struct blob *value = blob_new(size / count);
    struct buf out = {0};
    for (size_t i = 0; i < value->size; i++)
        value->data[i] = (uint8_t)(i % 251 + id);
    frame_answer_head(&out, id);
    pack_array(&out, count);
    for (uint32_t i = 0; i < count; i++)
        pack_bytes(&out, blob_slice(value));
    blob_unref(&value);
    return buf_take(&out);
}

static void connect_streams(struct stream *from, struct stream *to, int buffer_size)
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &buffer_size, sizeof buffer_size);
    *from = (struct stream){.fd = fds[0]};
    *to = (struct stream){.fd = fds[1]};
}

static void send_frames(uint64_t seed)
{
    static uint8_t scratch[256 << 10];
    struct prng prng;
    struct stream from;
    struct stream to;
    prng_seed(&prng, seed);
    connect_streams(&from, &to, 4096 << seed % 8);
    from.out.items = base_alloc(FRAMES * sizeof *from.out.items);
    for (uint32_t i = 0; i < FRAMES; i++) {
        struct blob *frame = random_frame(&prng, i);
        from.out.items[from.out.count++] = (struct piece){frame, frame->size, false};
        from.out.bytes += frame->size;
    }
    for (size_t received = 0; received < FRAMES;) {
        stream_send(&from, 1 + prng_below(&prng, 1 << 20));
        stream_receive(&to, scratch, 2 + prng_below(&prng, sizeof scratch - 2));
        assert_int_equal(to.failure, STREAM_WORKS);
        for (struct blob *frame; (frame = stream_take_frame(&to)) != NULL; received++) {
            assert_true(slice_equal(blob_slice(frame), blob_slice(from.out.items[received].blob)));
            assert_int_equal(frame->bulk != NULL, is_bulk(frame->size));
            blob_unref(&frame);
        }
    }
    assert_int_equal(stream_unsent(&from), 0);
    stream_close(&from);
    stream_receive(&to, scratch, sizeof scratch);
    assert_int_equal(to.failure, STREAM_ENDED);
    stream_close(&to);
}

static void frames_arrive_whole(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        send_frames(seed);
}

static void frames_before_garbage_are_kept(void **state)
{
    (void)state;
    static const char bytes[] = "\x94\x01\x07\xc0\xc0garbage";
    uint8_t scratch[100];
    struct stream from;
    struct stream to;
    connect_streams(&from, &to, 4096);
    assert_int_equal(write(from.fd, bytes, sizeof bytes), sizeof bytes);
    stream_receive(&to, scratch, sizeof scratch);
    assert_int_equal(to.frames.count, 1);
    assert_int_equal(to.failure, STREAM_GARBAGE);
    stream_close(&from);
    stream_close(&to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_arrive_whole),
        cmocka_unit_test(frames_before_garbage_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
