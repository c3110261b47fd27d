/* Frames and messages; see sender_receiver_messages.h. */
#include "mirror/format/sender_receiver_messages.h"

#include "base/byte_order.h"
#include "base/hash.h"
#include "client/msgpack_readers.h"

enum {
    AT_MORE = 1,
    AT_SIZE = 2,
    AT_A = 6,
    AT_B = 14,
    AT_CHECKSUM = 22,
    CHECKSUM_SIZE = 8,
    HEAD_SIZE = AT_CHECKSUM + CHECKSUM_SIZE,
    HELLO_SIZE_MAX = 16 * 1024
};
#define BUCKET_BYTES_MAX (UINT64_C(1) << 31)

void stream_encode(struct buf *out, uint64_t *position, const struct message *frame, bool more)
{
    uint8_t head[HEAD_SIZE] = {(uint8_t)frame->type, more}, tail[CHECKSUM_SIZE];
    assert(frame->bytes.size <= STREAM_FRAME_BYTES_MAX);
    store_le(head + AT_SIZE, frame->bytes.size, 4);
    store_le(head + AT_A, frame->a, 8);
    store_le(head + AT_B, frame->b, 8);
    store_le(head + AT_CHECKSUM, hash64_seeded(slice_of(head, AT_CHECKSUM), *position), 8);
    store_le(tail, hash64_seeded(frame->bytes, (*position)++), 8);
    buf_append(out, head, sizeof head);
    buf_append(out, frame->bytes.data, frame->bytes.size);
    buf_append(out, tail, sizeof tail);
}

static uint64_t bytes_max_of(enum message_type type)
{
    if (message_is_long(type))
        return STREAM_FRAME_BYTES_MAX; /* of each part */
    if (type >= MESSAGE_BUCKETS && type <= MESSAGE_DELETED)
        return BUCKET_BYTES_MAX;
    return type == MESSAGE_DATA    ? STREAM_FRAME_BYTES_MAX
           : type == MESSAGE_HELLO ? HELLO_SIZE_MAX
                                   : 0;
}

/* Checks a frame's head before its size is believed. */
static bool head_is_valid(const struct stream_decoder *decoder, const uint8_t *head)
{
    uint64_t size = load_le(head + AT_SIZE, 4);
    if (load_le(head + AT_CHECKSUM, 8) !=
            hash64_seeded(slice_of(head, AT_CHECKSUM), decoder->position) ||
        head[0] >= MESSAGE_TYPES || head[AT_MORE] > 1 || size > STREAM_FRAME_BYTES_MAX)
        return false;
    if (head[0] == MESSAGE_PING)
        return size == 0 && !head[AT_MORE];
    return (decoder->type == MESSAGE_PING || decoder->type == head[0]) &&
           decoder->bytes.size + size <= bytes_max_of(head[0]);
}

enum stream_verdict stream_decode(struct stream_decoder *decoder, struct slice *input,
                                  struct message *ret)
{
    if (decoder->type == MESSAGE_PING || message_is_long(decoder->type))
        decoder->bytes.size = 0;
    while (input->size >= HEAD_SIZE) {
        const uint8_t *head = input->data;
        if (!head_is_valid(decoder, head))
            return STREAM_DAMAGED;
        struct slice bytes = slice_of(head + HEAD_SIZE, load_le(head + AT_SIZE, 4));
        size_t size = HEAD_SIZE + bytes.size + CHECKSUM_SIZE;
        if (input->size < size)
            break;
        if (load_le(bytes.data + bytes.size, 8) != hash64_seeded(bytes, decoder->position++))
            return STREAM_DAMAGED;
        *input = slice_of(input->data + size, input->size - size);
        if (head[0] == MESSAGE_PING)
            continue;
        buf_append(&decoder->bytes, bytes.data, bytes.size);
        decoder->type = head[AT_MORE] ? head[0] : MESSAGE_PING;
        if (head[AT_MORE] && !message_is_long(head[0]))
            continue;
        *ret = (struct message){head[0], load_le(head + AT_A, 8), load_le(head + AT_B, 8),
                                decoder->bytes.size ? buf_slice(&decoder->bytes) : slice_str("")};
        return head[AT_MORE] ? STREAM_PART : STREAM_MESSAGE;
    }
    return STREAM_INCOMPLETE;
}

/* ---- HELLO ---- */

struct message hello_encode(const struct hello *hello, struct buf *out)
{
    wire_put_U64(out, hello->mirror);
    wire_put_BYTES(out, slice_str(hello->source.cluster));
    wire_put_BYTES(out, slice_str(hello->directory));
    for (size_t i = 0; i < hello->offer_count; i++) {
        wire_put_U64(out, hello->offers[i].mirror);
        wire_put_U64(out, hello->offers[i].cut);
        wire_put_U64(out, hello->offers[i].confirmed);
        wire_put_U64(out, hello->offers[i].epoch);
    }
    return (struct message){MESSAGE_HELLO, hello->source.directory,
                            (uint64_t)hello->narrows_top << 33 |
                                (uint64_t)hello->knows_buckets << 32 | hello->overwrite,
                            buf_slice(out)};
}

bool hello_decode(struct message message, struct hello *ret)
{
    struct cursor cursor = cursor_of(message.bytes);
    *ret = (struct hello){.mirror = take_u32(&cursor),
                          .source.directory = message.a,
                          .overwrite = (uint32_t)message.b,
                          .knows_buckets = message.b >> 32 & 1,
                          .narrows_top = message.b >> 33 & 1};
    struct slice text = take_text(&cursor, sizeof ret->source.cluster - 1);
    memcpy(ret->source.cluster, text.data, text.size);
    text = take_text(&cursor, sizeof ret->directory - 1);
    memcpy(ret->directory, text.data, text.size);
    for (size_t i = 0; cursor_has_more(&cursor) && i < ARRAY_COUNT(ret->offers); i++) {
        ret->offers[i].mirror = take_u32(&cursor);
        ret->offers[i].cut = take_u32(&cursor);
        ret->offers[i].confirmed = take_number(&cursor, 1);
        ret->offers[i].epoch = (uint32_t)take_number(&cursor, MIRROR_EPOCH_MAX);
        cursor.bad = cursor.bad || ret->offers[i].mirror == 0 || ret->offers[i].cut == 0;
        ret->offer_count++;
    }
    return !cursor.bad && cursor.at == cursor.end && ret->mirror != 0;
}

bool hello_offers(const struct hello *hello, uint32_t mirror, uint32_t cut)
{
    for (size_t i = 0; i < hello->offer_count; i++)
        if (hello->offers[i].mirror == mirror && (cut == 0 || hello->offers[i].cut == cut))
            return true;
    return false;
}

uint32_t hello_epoch(const struct hello *hello, uint32_t mirror)
{
    uint32_t epoch = 0;
    for (size_t i = 0; i < hello->offer_count; i++)
        if (hello->offers[i].mirror == mirror && hello->offers[i].epoch > epoch)
            epoch = hello->offers[i].epoch;
    return epoch;
}

bool hello_may_continue(const struct hello *hello, uint32_t mirror)
{
    return mirror == hello->mirror ||
           (!hello_offers(hello, hello->mirror, 0) && hello_offers(hello, mirror, 0));
}
