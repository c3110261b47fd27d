/* merge_conflict_copy: the merge task that keeps the losing version of a file record as a conflict
 * file.
 *
 * A chunk belongs to one file, and the winner's next writer may delete the chunks that the two
 * versions share. The loser therefore becomes a new file, whose chunks are clones
 * (protocol/chunks.md#clones), and a reference to that file becomes a sibling of the file's name.
 * The new FILEID follows from the loser's op, so a repeated task, or that of another replica,
 * arrives at the same file.
 *
 * The copy of an indexed record gets a new extent tree, which is built from the leaves up while the
 * loser's is read. It has no usage tree; its next writer builds one. A flat record stays flat.
 *
 * If a chunk is deleted before it is cloned, the task ends as a loss. The sweep frees the clones of
 * a task that did not finish. */
#include "core/merge/merge_task.h"

#include "wire/hard_link_list.h"
#include "wire/page_cursor.h"

enum { INDEX_ROWS_MAX = 128, ROOT_ROWS_MAX = 8 }; /* of the new tree */

#define STATE(name) COPY_##name
#define TO(name)    (1u << COPY_##name)
#define NEXT_PIECE  (TO(LINK) | TO(READ_PAGE) | TO(STORE_PAGE) | TO(RECORD))
#define COPY_STATES(S)                                                                             \
    S(NEW, NULL, TO(EARLIER))                                                                      \
    /* Reads the new file's record, which an earlier attempt may have put. */                      \
    S(EARLIER, read_earlier, TO(NAMES) | TO(SIBLING))                                              \
    /* Reads the winner's record, which lists the names of both histories by now. */               \
    S(NAMES, read_names, TO(NAME))                                                                 \
    /* Reads those names until one refers to the file. */                                          \
    S(NAME, read_name, TO(NAME) | NEXT_PIECE)                                                      \
    S(LINK, link_chunk, TO(COPY) | NEXT_PIECE)                                                     \
    /* Fetches and stores a chunk that cannot be cloned. */                                        \
    S(COPY, fetch_chunk, NEXT_PIECE)                                                               \
    S(READ_PAGE, fetch_page, NEXT_PIECE)                                                           \
    S(STORE_PAGE, store_page, NEXT_PIECE)                                                          \
    S(RECORD, put_record, TO(SIBLING))                                                             \
    S(SIBLING, put_sibling, 0)
enum { COPY_STATES(OPERATION_ENUM) };

struct copy_task {
    struct op_id source, file; /* FILEIDs of the original file and of its conflict copy */
    struct session session;    /* session in the names of all new chunks and pages */
    struct file_names names;   /* the file's names that are still to be read */
    struct slice name;
    struct file_pieces pieces; /* parsed record of the losing version */
    struct page_cursor cursor;
    struct blob *page; /* extents of the losing version's leaf page that is being copied, or NULL */
    struct buf extents; /* extents for the copy's file record */
    struct buf leaf;    /* extents for the copy's next leaf page */
    /* For each tree height, the rows of new pages that have no parent yet. */
    struct buf levels[FILE_HEIGHT_MAX];
    struct buf new_page;       /* contents of the new page that is being stored */
    struct slice rows;         /* extents still to be copied, in `page` or else in `pieces` */
    struct slice tops;         /* the record's own extents that may still hide extents of `page` */
    struct file_extent extent; /* extent that is being copied: the first of `rows` */
    struct op_id stored;       /* name of the new chunk or page that is being stored */
    struct map clones;         /* key of an original chunk -> name of its clone, in the arena */
};

static operation_enter_fn read_earlier, read_names, read_name, link_chunk, fetch_chunk, fetch_page,
    store_page, put_record, put_sibling;
OPERATION_TABLE(copy_table, "copy of a displaced file", COPY_STATES)

static struct copy_task *current(const struct core *core)
{
    return merge_task_current(core)->state;
}

static void go_on(struct core *core, unsigned state)
{
    operation_move(core, &merge_task_current(core)->operation, state);
}

/* ---- chunks and pages ---- */

static struct toystore_bytes source_key(char text[PART_KEY_SIZE_MAX], const struct copy_task *copy)
{
    return key_part(text, KEY_CHUNKS, &copy->source, &copy->extent.chunk);
}

/* Starts to store `rows` as a new page of the extent tree, and empties `rows`. */
static void begin_store(struct core *core, unsigned height, struct buf *rows)
{
    file_page_encode(&current(core)->new_page, FILE_TREE_EXTENTS, height, buf_slice(rows));
    rows->size = 0;
    go_on(core, COPY_STORE_PAGE);
}

/* Returns the greatest height at which new pages have no parent; 0 if there are none. */
static unsigned top_height(const struct copy_task *copy)
{
    unsigned height = FILE_HEIGHT_MAX - 1;
    while (height > 0 && copy->levels[height].size == 0)
        height--;
    return height;
}

/* Starts to store an index page above the lowest tree level that has too many parentless pages.
 * Returns false if there is none. Once `is_complete`, only a few roots of one height may remain. */
static bool begin_index_page(struct core *core, bool is_complete)
{
    struct copy_task *copy = current(core);
    unsigned top = top_height(copy);
    for (unsigned height = 0; copy->pieces.is_indexed && height <= top; height++) {
        size_t rows_max = !is_complete ? INDEX_ROWS_MAX - 1 : height == top ? ROOT_ROWS_MAX : 0;
        if (copy->levels[height].size > rows_max * FILE_INDEX_SIZE) {
            begin_store(core, height + 1, &copy->levels[height]);
            return true;
        }
    }
    return false;
}

static void next_page(struct core *core)
{
    if (begin_index_page(core, false))
        return;
    if (page_cursor_next(&current(core)->cursor))
        go_on(core, COPY_READ_PAGE);
    else if (!begin_index_page(core, true))
        go_on(core, COPY_RECORD);
}

/* Copies extents until one needs its chunk cloned. Skips overwritten extents, because their chunks
 * may have been deleted. */
static void next_piece(struct core *core)
{
    struct copy_task *copy = current(core);
    struct file_extent *extent = &copy->extent;
    char text[PART_KEY_SIZE_MAX];
    for (struct slice rest = copy->rows; rest.size > 0; copy->rows = rest) {
        if (file_extent_take(&rest, copy->pieces.patches.size, extent) != 0) {
            merge_task_end(core, TASK_LOST);
            return;
        }
        if (copy->page != NULL && file_extent_is_hidden(&copy->pieces, &copy->tops, extent))
            continue;
        const struct op_id *clone = map_get(&copy->clones, slice_public(source_key(text, copy)));
        if (clone == NULL && extent->chunk.sequence != 0) {
            go_on(core, COPY_LINK);
            return;
        }
        if (clone != NULL)
            extent->chunk = *clone;
        file_extent_put(copy->page != NULL ? &copy->leaf : &copy->extents, extent);
    }
    blob_unref(&copy->page);
    if (copy->leaf.size > 0)
        begin_store(core, 0, &copy->leaf);
    else
        next_page(core);
}

static void add_clone(struct core *core, struct op_id name)
{
    struct copy_task *copy = current(core);
    char text[PART_KEY_SIZE_MAX];
    struct op_id *clone = arena_alloc(&merge_task_current(core)->arena, sizeof *clone);
    *clone = name;
    merge_task_note_progress(core);
    map_put(&copy->clones, slice_public(source_key(text, copy)), clone);
    next_piece(core);
}

static void store(struct core *core, struct toystore_request request, const char *prefix,
                  ask_done_fn *done)
{
    struct copy_task *copy = current(core);
    char text[PART_KEY_SIZE_MAX];
    copy->stored = core_op_new(core);
    request.key = key_part(text, prefix, &copy->file, &copy->stored);
    request.op = op_to_public(copy->stored);
    request.kind = TOYSTORE_INTERNAL;
    request.durable = true;
    request.strict = 1;
    ask(core, &request, NULL, done, 0);
}

static void fetch(struct core *core, struct toystore_bytes key, ask_done_fn *done)
{
    ask(core, &(struct toystore_request){.type = TOYSTORE_FETCH, .key = key, .strict = 1}, NULL,
        done, 0);
}

static bool has_fetched(struct core *core, const struct toystore_result *result, uint64_t checksum)
{
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        hash64(slice_public(result->versions[0].value)) == checksum)
        return true;
    if (result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_IO)
        merge_task_on_missing(core);
    else
        merge_task_retry(core);
    return false;
}

static void chunk_on_linked(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK)
        add_clone(core, op_from_public(result->op));
    else
        go_on(core, COPY_COPY);
}

static void link_chunk(struct core *core, struct operation *operation)
{
    (void)operation;
    char text[PART_KEY_SIZE_MAX];
    store(
        core,
        (struct toystore_request){.type = TOYSTORE_LINK, .value = source_key(text, current(core))},
        KEY_CHUNKS, chunk_on_linked);
}

static void chunk_on_stored(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK)
        add_clone(core, current(core)->stored);
    else
        merge_task_retry(core);
}

static void chunk_on_fetched(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    (void)handle;
    if (has_fetched(core, result, current(core)->extent.checksum))
        store(core,
              (struct toystore_request){.type = TOYSTORE_STORE, .value = result->versions[0].value},
              KEY_CHUNKS, chunk_on_stored);
}

static void fetch_chunk(struct core *core, struct operation *operation)
{
    (void)operation;
    char text[PART_KEY_SIZE_MAX];
    fetch(core, source_key(text, current(core)), chunk_on_fetched);
}

static void page_on_fetched(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle;
    struct copy_task *copy = current(core);
    struct slice extents;
    if (!has_fetched(core, result, copy->cursor.page.checksum))
        return;
    if (page_cursor_enter(&copy->cursor, slice_public(result->versions[0].value), &extents) != 0) {
        merge_task_end(core, TASK_LOST);
        return;
    }
    merge_task_note_progress(core);
    copy->page = blob_copy(extents);
    copy->rows = blob_slice(copy->page);
    copy->tops = copy->pieces.extents;
    next_piece(core);
}

static void fetch_page(struct core *core, struct operation *operation)
{
    (void)operation;
    char text[PART_KEY_SIZE_MAX];
    const struct copy_task *copy = current(core);
    fetch(core, key_part(text, KEY_PAGES, &copy->source, &copy->cursor.page.page), page_on_fetched);
}

static void page_on_stored(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct copy_task *copy = current(core);
    if (result->status != TOYSTORE_OK) {
        merge_task_retry(core);
        return;
    }
    struct file_page page;
    int error = file_page_describe(buf_slice(&copy->new_page), &page);
    assert(error == 0); /* its rows come from intact pages, in their order */
    page.page = copy->stored;
    page.checksum = hash64(buf_slice(&copy->new_page));
    (copy->pieces.is_indexed ? file_index_put : file_page_put)(&copy->levels[page.height], &page);
    copy->new_page.size = 0;
    merge_task_note_progress(core);
    next_page(core);
}

static void store_page(struct core *core, struct operation *operation)
{
    (void)operation;
    struct toystore_bytes value = slice_to_public(buf_slice(&current(core)->new_page));
    store(core, (struct toystore_request){.type = TOYSTORE_STORE, .value = value}, KEY_PAGES,
          page_on_stored);
}

/* ---- the name ---- */

static void next_name(struct core *core)
{
    struct copy_task *copy = current(core);
    if (copy->names.count == 0) {
        merge_task_end(core, TASK_LOST);
        return;
    }
    copy->name = copy->names.items[--copy->names.count].key;
    go_on(core, COPY_NAME);
}

/* Reads the file's names from its record. If it has none, records a data loss and returns false. */
static bool take_names(struct core *core, const struct toystore_result *result)
{
    struct merge_task *task = merge_task_current(core);
    struct slice record = result->status == TOYSTORE_OK
                              ? arena_copy(&task->arena, slice_public(result->versions[0].value))
                              : task->loser.value;
    if (file_names_open(&task->arena, record, &current(core)->names) == 0 &&
        current(core)->names.count > 0)
        return true;
    merge_task_end(core, TASK_LOST);
    return false;
}

static void earlier_on_read(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle;
    if (merge_task_has_failed(core, result))
        return;
    if (result->status != TOYSTORE_OK) {
        go_on(core, COPY_NAMES);
    } else if (take_names(core, result)) {
        current(core)->name = current(core)->names.items[0].key;
        go_on(core, COPY_SIBLING);
    }
}

static void read_earlier(struct core *core, struct operation *operation)
{
    (void)operation;
    char text[PART_KEY_SIZE_MAX];
    merge_task_get(core, slice_public(key_part(text, KEY_FILES, &current(core)->file, NULL)),
                   earlier_on_read);
}

static void names_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    if (!merge_task_has_failed(core, result) && take_names(core, result))
        next_name(core);
}

static void read_names(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, merge_task_current(core)->key, names_on_read);
}

static void name_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct copy_task *copy = current(core);
    struct file_name name = {.key = copy->name};
    struct toystore_op source = op_to_public(copy->source);
    if (merge_task_has_failed(core, result))
        return;
    file_name_set_result(&name, result, &source);
    if (name.found == NAME_REFERS && !key_is_internal(copy->name))
        next_piece(core);
    else
        next_name(core);
}

static void read_name(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, current(core)->name, name_on_read);
}

/* ---- the new file ---- */

static struct toystore_attributes new_attributes(const struct core *core)
{
    struct toystore_attributes attributes = merge_task_current(core)->loser.attributes;
    attributes.file = op_to_public(current(core)->file);
    attributes.flags &= ~(uint32_t)TOYSTORE_FLAG_CLOSING;
    return attributes;
}

static void record_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK)
        go_on(core, COPY_SIBLING);
    else if (result->status == TOYSTORE_RETIRED || !merge_task_has_failed(core, result))
        merge_task_end(core, TASK_REPEAT);
}

/* Stores the conflict file's record, under its chunks' session: once that is retired, the sweep
 * deletes the chunks, and the put must fail. */
static void put_record(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct copy_task *copy = current(core);
    struct file_name name = {.key = copy->name, .links = 1, .sure = true};
    char text[PART_KEY_SIZE_MAX];
    struct buf cloned = {0}, value = {0};
    file_pieces_replace(&cloned, merge_task_current(core)->loser.value, buf_slice(&copy->extents),
                        buf_slice(&copy->levels[top_height(copy)]));
    file_pieces_clear_notes(&cloned); /* they describe the loser's chunks and pages */
    file_names_encode(&value, buf_slice(&cloned), &(struct file_names){.items = &name, .count = 1});
    buf_free(&cloned);
    struct version record = {.op.session = copy->session,
                             .kind = TOYSTORE_INTERNAL,
                             .attributes = new_attributes(core),
                             .value = buf_slice(&value)};
    merge_task_put(core, slice_public(key_part(text, KEY_FILES, &copy->file, NULL)), &record,
                   (struct toystore_op){0}, record_on_put);
    buf_free(&value);
}

static void put_sibling(struct core *core, struct operation *operation)
{
    (void)operation;
    struct toystore_attributes attributes = new_attributes(core);
    merge_sibling_put(core, current(core)->name, &attributes);
}

static void copy_free(void *state)
{
    struct copy_task *copy = state;
    blob_unref(&copy->page);
    buf_free(&copy->extents);
    buf_free(&copy->leaf);
    for (size_t height = 0; height < ARRAY_COUNT(copy->levels); height++)
        buf_free(&copy->levels[height]);
    buf_free(&copy->new_page);
    map_free(&copy->clones);
}

void merge_copy_begin(struct core *core, struct merge_task *task)
{
    struct copy_task *copy = task->state = arena_alloc(&task->arena, sizeof *copy);
    copy->file = merge_sibling_op(task);
    copy->source = key_file(task->key);
    copy->session = core->session;
    task->free_state = copy_free;
    task->operation.table = &copy_table;
    if (file_pieces_open(task->loser.value, &copy->pieces) != 0 ||
        !merge_sibling_is_possible(&task->loser.attributes, task->loser.value)) {
        merge_task_end(core, TASK_LOST);
        return;
    }
    copy->rows = copy->pieces.extents;
    page_cursor_start(&copy->cursor, &task->arena, &copy->pieces, WALK_EXTENT_TREE);
    go_on(core, COPY_EARLIER);
}
