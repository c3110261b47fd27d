/* mount_handover_encoding: see mount_handover_encoding.h. Numbers are unsigned LEB128. Bytes follow
 * their size, and a group follows its size as four little-endian bytes. */
#include "fs/core/store/mount_handover_encoding.h"

#include "base/byte_order.h"

enum { GROUP_HEAD_SIZE = 4, NUMBER_SIZE_MAX = 10 };

bool state_require(struct state_io *io, bool holds)
{
    io->has_failed = io->has_failed || !holds;
    if (io->has_failed)
        io->in.size = 0;
    return !io->has_failed;
}

static struct slice take(struct state_io *io, uint64_t size)
{
    if (!state_require(io, size <= io->in.size) || size == 0)
        return slice_of(NULL, 0);
    struct slice taken = slice_of(io->in.data, size);
    io->in = slice_of(io->in.data + size, io->in.size - size);
    return taken;
}

struct state_group state_begin(struct state_io *io)
{
    if (!state_is_read(io)) {
        append_le(io->out, 0, GROUP_HEAD_SIZE);
        return (struct state_group){.start = io->out->size};
    }
    struct slice head = take(io, io->in.size > 0 ? GROUP_HEAD_SIZE : 0);
    struct slice inside = take(io, load_le(head.data, head.size));
    struct state_group group = {.rest = io->in};
    io->in = inside;
    return group;
}

void state_end(struct state_io *io, struct state_group group)
{
    if (state_is_read(io)) {
        io->in = io->has_failed ? slice_of(NULL, 0) : group.rest;
        return;
    }
    uint64_t size = io->out->size - group.start;
    state_require(io, size <= UINT32_MAX);
    store_le(io->out->blob->data + group.start - GROUP_HEAD_SIZE, size, GROUP_HEAD_SIZE);
}

static uint64_t read_number(struct state_io *io)
{
    uint64_t value = 0;
    for (size_t i = 0; i < io->in.size && i < NUMBER_SIZE_MAX; i++) {
        value |= (uint64_t)(io->in.data[i] & 0x7f) << (7 * i);
        if (io->in.data[i] < 0x80) {
            io->in = slice_of(io->in.data + i + 1, io->in.size - i - 1);
            return value;
        }
    }
    state_require(io, io->in.size == 0);
    return 0;
}

uint64_t state_number(struct state_io *io, uint64_t value)
{
    if (state_is_read(io))
        return read_number(io);
    uint8_t bytes[NUMBER_SIZE_MAX];
    size_t size = 0;
    uint64_t rest = value;
    for (; rest >= 0x80; rest >>= 7)
        bytes[size++] = (uint8_t)(rest | 0x80);
    bytes[size++] = (uint8_t)rest;
    buf_append(io->out, bytes, size);
    return value;
}

size_t state_count(struct state_io *io, size_t count)
{
    uint64_t passed = state_number(io, count);
    /* Each item has at least one byte. */
    return !state_is_read(io) || state_require(io, passed <= io->in.size) ? passed : 0;
}

struct slice state_bytes(struct state_io *io, struct slice bytes)
{
    uint64_t size = state_number(io, bytes.size);
    if (state_is_read(io))
        return take(io, size);
    buf_append(io->out, bytes.data, bytes.size);
    return bytes;
}

void state_blob(struct state_io *io, struct blob **blob)
{
    if (state_number(io, *blob != NULL) == 0)
        return;
    struct slice bytes = state_bytes(io, blob_slice(*blob));
    if (state_is_read(io))
        *blob = blob_copy(bytes);
}

void state_text(struct state_io *io, char **text)
{
    if (state_number(io, *text != NULL) == 0)
        return;
    struct slice bytes = state_bytes(io, *text ? slice_str(*text) : slice_of(NULL, 0));
    if (state_is_read(io))
        *text = base_string(bytes);
}

void state_op(struct state_io *io, struct toystore_op *op)
{
    static const uint8_t none[sizeof op->session];
    size_t size = memcmp(op->session, none, sizeof none) == 0 ? 0 : sizeof none;
    struct slice session = state_bytes(io, slice_of(op->session, size));
    if (state_is_read(io) && state_require(io, session.size == 0 || session.size == sizeof none))
        memcpy(op->session, session.size > 0 ? session.data : none, sizeof none);
    STATE_FIELD(io, op->sequence);
}

void state_attributes(struct state_io *io, struct toystore_attributes *attributes)
{
    STATE_FIELD(io, attributes->mode);
    STATE_FIELD(io, attributes->uid);
    STATE_FIELD(io, attributes->gid);
    STATE_FIELD(io, attributes->flags);
    STATE_FIELD(io, attributes->size);
    STATE_FIELD(io, attributes->rdev);
    STATE_FIELD(io, attributes->atime_ns);
    STATE_FIELD(io, attributes->mtime_ns);
    STATE_FIELD(io, attributes->ctime_ns);
    state_op(io, &attributes->file);
}
