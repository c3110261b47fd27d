/* pending_file_cleanups: see pending_file_cleanups.h. Keeps and encodes pending cleanups, and sends
 * no request. */
#include "fs/core/store/pending_file_cleanups.h"

#include "fs/core/store/mount_handover_encoding.h"

#include <stdlib.h>

#define MS 1000000ull

enum {
    LEFTOVERS_FORMAT = 1,
    /* An operation that has neither ended its note nor failed by then has left it behind. A check
     * reports a file only after it has been without a name for 20 s. */
    OPERATION_MS = 15000,
    FIRST_RETRY_MS = 1000
};

static void id_of(struct buf *id, enum leftover_kind kind, const struct toystore_op *file,
                  struct slice key)
{
    buf_append(id, &(uint8_t){(uint8_t)kind}, 1);
    buf_append(id, file->session, sizeof file->session);
    buf_append(id, &file->sequence, sizeof file->sequence);
    buf_append(id, key.data, key.size);
}

struct leftover *leftovers_find(const struct leftovers *leftovers, enum leftover_kind kind,
                                const struct toystore_op *file, struct slice key)
{
    struct buf id = {0};
    id_of(&id, kind, file, key);
    struct leftover *found = map_get(&leftovers->by_id, buf_slice(&id));
    buf_free(&id);
    return found;
}

/* Finds or adds a pending cleanup, and returns it. Returns NULL if there are too many. */
static struct leftover *add(struct leftovers *leftovers, enum leftover_kind kind,
                            const struct toystore_op *file, struct slice key, uint64_t due_ns)
{
    struct leftover *leftover = leftovers_find(leftovers, kind, file, key);
    if (leftover != NULL)
        return leftover;
    if (leftovers->by_id.count >= LEFTOVERS_MAX) {
        leftovers->dropped++;
        leftovers->has_forgotten = true;
        return NULL;
    }
    struct buf id = {0};
    id_of(&id, kind, file, key);
    leftover = base_alloc(sizeof *leftover);
    *leftover = (struct leftover){
        .kind = kind, .file = *file, .key = slice_of(base_string(key), key.size), .due_ns = due_ns};
    map_put(&leftovers->by_id, buf_slice(&id), leftover);
    list_push_back(&leftovers->queue, &leftover->link);
    buf_free(&id);
    if (leftovers->on_added)
        leftovers->on_added(leftovers);
    return leftover;
}

void leftovers_remove(struct leftovers *leftovers, struct leftover *leftover)
{
    struct buf id = {0};
    id_of(&id, leftover->kind, &leftover->file, leftover->key);
    map_remove(&leftovers->by_id, buf_slice(&id));
    buf_free(&id);
    list_remove(&leftover->link);
    slice_free(leftover->key);
    slice_free(leftover->late.key);
    leftovers->piece_count -= leftover->piece_count;
    free(leftover->pieces);
    free(leftover);
}

static void add_piece(struct leftovers *leftovers, struct leftover *leftover,
                      struct leftover_piece piece)
{
    if (leftovers->piece_count >= LEFTOVERS_MAX) {
        leftovers->dropped++;
        leftovers->has_forgotten = true;
        return;
    }
    leftovers->piece_count++;
    ARRAY_RESERVE(leftover->pieces, leftover->piece_count, leftover->piece_capacity, 4);
    leftover->pieces[leftover->piece_count++] = piece;
}

static void set_late_put(struct leftover *leftover, struct late_put late)
{
    slice_free(leftover->late.key);
    leftover->late = late;
    leftover->late.key = slice_of(base_string(late.key), late.key.size);
}

void leftovers_init(struct leftovers *leftovers)
{
    *leftovers = (struct leftovers){0};
    list_init(&leftovers->queue);
    list_init(&leftovers->file_systems);
}

void leftovers_destroy(struct leftovers *leftovers)
{
    LIST_EACH(link, &leftovers->file_systems)
    {
        container_of(link, struct fs, sibling)->face.leftovers = NULL;
        list_remove(link);
    }
    LIST_ITEMS (struct leftover, leftover, &leftovers->queue, link)
        leftovers_remove(leftovers, leftover);
    map_free(&leftovers->by_id);
}

/* ---- for the file layer ---- */

static struct leftover *note(struct fs *fs, enum leftover_kind kind, const struct toystore_op *file,
                             struct slice key, unsigned due_ms)
{
    struct leftovers *leftovers = fs->face.leftovers;
    return leftovers ? add(leftovers, kind, file, key, fs_clock_ns(fs) + due_ms * MS) : NULL;
}

static struct leftover *find_name(const struct fs *fs, const struct toystore_op *file,
                                  struct slice key)
{
    return fs->face.leftovers ? leftovers_find(fs->face.leftovers, LEFTOVER_NAME, file, key) : NULL;
}

void leftovers_note_name(struct fs *fs, const struct toystore_op *file, struct slice key)
{
    note(fs, LEFTOVER_NAME, file, key, OPERATION_MS);
}

void leftovers_note_put(struct fs *fs, const struct toystore_op *file, struct slice key,
                        const struct toystore_op *over)
{
    struct leftover *leftover = find_name(fs, file, slice_of(NULL, 0));
    if (leftover != NULL)
        set_late_put(leftover,
                     over ? (struct late_put){key, *over, fs_session(fs)} : (struct late_put){0});
}

void leftovers_end_name(struct fs *fs, const struct toystore_op *file, struct slice key,
                        bool has_succeeded)
{
    struct leftover *leftover = find_name(fs, file, key);
    if (leftover != NULL && has_succeeded)
        leftovers_remove(fs->face.leftovers, leftover);
    else if (leftover != NULL && leftover->attempts == 0)
        leftover->due_ns = fs_clock_ns(fs) + FIRST_RETRY_MS * MS;
}

void leftovers_note_piece(struct fs *fs, const struct toystore_op *file,
                          struct leftover_piece piece)
{
    struct leftover *leftover = note(fs, LEFTOVER_PIECES, file, slice_of(NULL, 0), FIRST_RETRY_MS);
    if (leftover != NULL)
        add_piece(fs->face.leftovers, leftover, piece);
}

void leftovers_note_session(struct fs *fs)
{
    struct toystore_op session = fs_session(fs);
    note(fs, LEFTOVER_SESSION, &session, slice_of(NULL, 0), 0);
}

bool leftovers_are_hurried(const struct fs *fs)
{
    return fs->face.leftovers && fs->face.leftovers->is_hurried && !fs->config.ends_session;
}

/* ---- the stored form ---- */

/* Saves or restores a pending cleanup, except for its `pieces`. Restored keys borrow the input. */
static void head_state(struct state_io *io, struct leftover *leftover)
{
    uint64_t kind = state_number(io, leftover->kind);
    if (state_require(io, kind < LEFTOVER_KINDS))
        leftover->kind = (enum leftover_kind)kind;
    state_op(io, &leftover->file);
    leftover->key = state_bytes(io, leftover->key);
    leftover->late.key = state_bytes(io, leftover->late.key);
    state_op(io, &leftover->late.over);
    state_op(io, &leftover->late.session);
    leftover->piece_count = state_count(io, leftover->piece_count);
}

static void piece_state(struct state_io *io, struct leftover_piece *piece)
{
    state_op(io, &piece->op);
    STATE_FIELD(io, piece->is_page);
}

void leftovers_encode(const struct leftovers *leftovers, struct buf *out)
{
    struct state_io io = {.out = out};
    state_number(&io, LEFTOVERS_FORMAT);
    state_count(&io, leftovers->by_id.count);
    LIST_ITEMS (struct leftover, leftover, &leftovers->queue, link) {
        struct state_group group = state_begin(&io);
        head_state(&io, leftover);
        for (size_t i = 0; i < leftover->piece_count; i++)
            piece_state(&io, &leftover->pieces[i]);
        state_end(&io, group);
    }
}

static void decode_one(struct leftovers *leftovers, struct state_io *io)
{
    struct leftover read = {0};
    head_state(io, &read);
    if (!state_require(io, read.key.size <= TOYSTORE_KEY_SIZE_MAX &&
                               read.late.key.size <= TOYSTORE_KEY_SIZE_MAX &&
                               (read.kind == LEFTOVER_SESSION || !op_none(&read.file))))
        return;
    struct leftover *leftover = add(leftovers, read.kind, &read.file, read.key, 0);
    if (leftover != NULL && read.late.key.size > 0)
        set_late_put(leftover, read.late);
    for (size_t i = 0; leftover != NULL && i < read.piece_count; i++) {
        struct leftover_piece piece = {0};
        piece_state(io, &piece);
        if (state_require(io, !op_none(&piece.op)))
            add_piece(leftovers, leftover, piece);
    }
}

int leftovers_decode(struct leftovers *leftovers, struct slice bytes)
{
    struct state_io io = {.in = bytes};
    uint64_t format = state_number(&io, 0);
    if (format != LEFTOVERS_FORMAT)
        return format > LEFTOVERS_FORMAT ? -EPROTO : -EBADMSG;
    for (size_t count = state_count(&io, 0); count > 0 && !io.has_failed; count--) {
        struct state_group group = state_begin(&io);
        decode_one(leftovers, &io);
        state_end(&io, group);
    }
    return io.has_failed ? -EBADMSG : 0;
}
