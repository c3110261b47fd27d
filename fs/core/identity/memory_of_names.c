/* memory_of_names: encodes the rename history of a name in the `extra` of its version or tombstone.
 * It has two parts:
 *
 * - Forwarding pointers, for a mount that has a file open and no longer finds it at this name: u8
 *   format (1), then entries, newest last: 12+8 bytes FILEID, u16 size, the new key.
 * - A mark that the present file came here by a rename or link: 12+8 bytes for the version of which
 *   it is still a copy (none: it has changed since); u8 1 if the rename could replace a file. Older
 *   releases ignore the mark, because it is shorter than an entry. */
#include "fs/core/identity/identity.h"

#include "fs/core/store/encode.h"

enum { MOVES_FORMAT = 1, MOVE_HEAD = 22, CAME_SIZE = 21 };

struct move {
    struct toystore_op file;
    struct slice to, whole;
};

static struct toystore_op take_op(const uint8_t *in)
{
    struct toystore_op op = {.sequence = 0};
    memcpy(op.session, in, sizeof op.session);
    for (size_t i = 0; i < 8; i++)
        op.sequence |= (uint64_t)in[sizeof op.session + i] << (8 * i);
    return op;
}

static bool next_move(struct slice *in, struct move *ret)
{
    if (in->size < MOVE_HEAD)
        return false;
    ret->file = take_op(in->data);
    size_t size = (size_t)(in->data[20] | in->data[21] << 8);
    if (size > in->size - MOVE_HEAD)
        return false;
    ret->to = slice_of(in->data + MOVE_HEAD, size);
    ret->whole = slice_of(in->data, MOVE_HEAD + size);
    *in = slice_of(in->data + MOVE_HEAD + size, in->size - MOVE_HEAD - size);
    return true;
}

static struct slice entries(struct slice moves)
{
    if (moves.size == 0 || moves.data[0] != MOVES_FORMAT)
        return slice_of(NULL, 0);
    return slice_of(moves.data + 1, moves.size - 1);
}

bool moves_find(struct slice moves, const struct toystore_op *file, struct slice *ret_to)
{
    struct slice in = entries(moves);
    struct move move;
    bool found = false;
    while (next_move(&in, &move))
        if (op_equal(&move.file, file)) {
            *ret_to = move.to;
            found = true; /* the newest counts */
        }
    return found;
}

bool moves_follow(struct trail *trail, const struct seen *seen, const struct toystore_op *file,
                  struct slice *ret_to)
{
    if (!moves_find(blob_slice(seen->extra), file, ret_to) || op_equal(&seen->op, &trail->passed))
        return false;
    trail->steps++;
    if ((trail->steps & (trail->steps - 1)) == 0) /* twice as far each time: any circle fits in */
        trail->passed = seen->op;
    return true;
}

struct blob *moves_add(const struct blob *moves, const struct toystore_op *file, struct slice to)
{
    struct slice in = entries(blob_slice(moves)), counted = in;
    struct move move;
    size_t count = 0;
    while (next_move(&counted, &move))
        count++;
    struct buf out = {0};
    put_number(&out, MOVES_FORMAT, 1);
    for (; next_move(&in, &move); count--)
        if (count < MOVES_MAX)
            buf_append(&out, move.whole.data, move.whole.size);
    put_op(&out, file);
    put_number(&out, to.size, 2);
    buf_append(&out, to.data, to.size);
    return buf_take(&out);
}

struct blob *moves_without(struct slice moves, const struct toystore_op *file)
{
    struct slice in = entries(moves);
    struct move move;
    struct buf out = {0};
    put_number(&out, MOVES_FORMAT, 1);
    while (next_move(&in, &move))
        if (!op_equal(&move.file, file))
            buf_append(&out, move.whole.data, move.whole.size);
    return buf_take(&out);
}

/* Returns the bytes of `extra` that follow the forwarding pointers: the rename mark, if any. */
static struct slice behind(struct slice extra)
{
    struct slice in = entries(extra);
    struct move move;
    while (next_move(&in, &move))
        ;
    return in;
}

bool moves_came(struct slice extra, struct came *ret)
{
    struct slice came = behind(extra);
    if (came.size != CAME_SIZE)
        return false;
    *ret = (struct came){.copy_of = take_op(came.data), .replaces = came.data[CAME_SIZE - 1] != 0};
    return true;
}

struct blob *moves_with_came(struct slice extra, struct came came)
{
    struct slice kept = entries(extra);
    kept.size -= behind(extra).size;
    struct buf out = {0};
    put_number(&out, MOVES_FORMAT, 1);
    buf_append(&out, kept.data, kept.size);
    put_op(&out, &came.copy_of);
    put_number(&out, came.replaces, 1);
    return buf_take(&out);
}
