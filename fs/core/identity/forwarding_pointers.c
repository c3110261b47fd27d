/* forwarding_pointers: encodes the rename history of a name in the `extra` of its version or
 * tombstone. It has two parts:
 *
 * - Forwarding pointers, for a mount that has a file open and no longer finds it at this name: u8
 *   format (1), then entries, newest last: 12+8 bytes FILEID, u16 size, the new key.
 *   Among them are the last few *removals*: an entry without a key, whose FILEID has REMOVAL_BIT,
 *   says that this name of that file was deleted or replaced. No release finds a file by it.
 * - A mark that the present file came here by a rename or link: 12+8 bytes for the version of which
 *   it is still a copy (none: it has changed since); u8 1 if the rename could replace a file. Older
 *   releases ignore the mark, because it is shorter than an entry. */
#include "fs/core/identity/inline_file_identity.h"

#include "base/byte_order.h"
#include "fs/core/store/op_id_encoding.h"

enum { MOVES_FORMAT = 1, MOVE_HEAD = 22, CAME_SIZE = 21, REMOVALS_MAX = 4 };

#define REMOVAL_BIT (UINT64_C(1) << 63)

struct move {
    struct toystore_op file;
    struct slice to, whole;
};

static struct toystore_op take_op(const uint8_t *in)
{
    struct toystore_op op = {.sequence = 0};
    memcpy(op.session, in, sizeof op.session);
    op.sequence = load_le(in + sizeof op.session, 8);
    return op;
}

static bool next_move(struct slice *in, struct move *ret)
{
    if (in->size < MOVE_HEAD)
        return false;
    ret->file = take_op(in->data);
    size_t size = load_le(in->data + 20, 2);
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

static bool is_removal(const struct move *move)
{
    return (move->file.sequence & REMOVAL_BIT) != 0;
}

static struct toystore_op removal_of(const struct toystore_op *file)
{
    struct toystore_op removal = *file;
    removal.sequence |= REMOVAL_BIT;
    return removal;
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

/* Appends the entries of `moves` and a new one. Pointers and removals each displace the oldest of
 * their own kind. */
static void append_entries(struct buf *out, struct slice moves, const struct move *added)
{
    struct slice in = entries(moves), counted = in;
    struct move move;
    size_t count = 0, limit = is_removal(added) ? REMOVALS_MAX : MOVES_MAX;
    while (next_move(&counted, &move))
        count += is_removal(&move) == is_removal(added);
    append_le(out, MOVES_FORMAT, 1);
    while (next_move(&in, &move))
        if (is_removal(&move) != is_removal(added) || count-- < limit)
            buf_append(out, move.whole.data, move.whole.size);
    put_op(out, &added->file);
    append_le(out, added->to.size, 2);
    buf_append(out, added->to.data, added->to.size);
}

struct blob *moves_add(const struct blob *moves, const struct toystore_op *file, struct slice to)
{
    struct buf out = {0};
    append_entries(&out, blob_slice(moves), &(struct move){.file = *file, .to = to});
    return buf_take(&out);
}

struct blob *moves_without(struct slice moves, const struct toystore_op *file)
{
    struct slice in = entries(moves);
    struct toystore_op removal = removal_of(file);
    struct move move;
    struct buf out = {0};
    append_le(&out, MOVES_FORMAT, 1);
    while (next_move(&in, &move))
        if (!op_equal(&move.file, file) && !op_equal(&move.file, &removal))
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
    append_le(&out, MOVES_FORMAT, 1);
    buf_append(&out, kept.data, kept.size);
    put_op(&out, &came.copy_of);
    append_le(&out, came.replaces, 1);
    return buf_take(&out);
}

struct blob *moves_with_removal(const struct seen *entry)
{
    if (entry->kind != TOYSTORE_REFERENCE)
        return blob_ref(entry->extra);
    struct slice came = behind(blob_slice(entry->extra));
    struct buf out = {0};
    append_entries(&out, blob_slice(entry->extra),
                   &(struct move){.file = removal_of(&entry->file), .to = slice_str("")});
    if (came.size == CAME_SIZE)
        buf_append(&out, came.data, came.size);
    return buf_take(&out);
}

bool moves_have_removal(struct slice extra, const struct toystore_op *file)
{
    struct toystore_op removal = removal_of(file);
    struct slice to;
    return moves_find(extra, &removal, &to);
}

struct blob *moves_replacing(const struct seen *target, const struct toystore_op *file,
                             struct came came)
{
    struct blob *noted = moves_with_removal(target);
    struct blob *moves = moves_without(blob_slice(noted), file);
    struct blob *extra = moves_with_came(blob_slice(moves), came);
    blob_unref(&noted);
    blob_unref(&moves);
    return extra;
}
