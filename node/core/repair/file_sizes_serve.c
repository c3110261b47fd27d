/* file_sizes_serve: serves METHOD_STORED, which returns the sizes of files from the listing index
 * of their file records. The size in a directory entry is not used, because it dates from the
 * entry's put. The files are requested in index order. Each scan is longer if many of its entries
 * were wanted, and shrinks to a single entry if few were. */
#include "core/coord/coord_priv.h"
#include "core/repair/directory_usage_serve.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/listing.h"

enum {
    SERVES_MAX = 1024,
    RUN_MAX = 1000,
    RUN_DENSE = 8, /* scans grow while at least one in this many entries is wanted */
    FILES_MAX = 1 << 16
};

struct stored_serve {
    struct rpc_origin origin;
    pool_handle handle;
    struct sum_pacing pacing;
    struct blob *frame; /* received message that holds the request */
    struct cursor cursor;
    uint32_t left;       /* number of requested files after the current one */
    struct buf key, end; /* the current file's index key, and the end of the range */
    struct buf sizes;
    uint32_t size_count;
    size_t run; /* number of index entries to read in each scan */
};

static struct slice files_directory(void)
{
    return slice_of(KEY_FILES, sizeof KEY_FILES - 2); /* without the slash */
}

static void reply(struct core *core, const struct rpc_origin *origin, enum toystore_status status,
                  struct wire_list sizes)
{
    const struct view view = view_of(core, 0);
    RPC_REPLY(core, origin, stored_reply,
              {.status = status,
               .layout_oldest = view.oldest,
               .layout_newest = view.newest,
               .sizes = sizes});
}

static void serve_free(struct stored_serve *serve)
{
    buf_free(&serve->key);
    buf_free(&serve->end);
    buf_free(&serve->sizes);
    blob_unref(&serve->frame);
}

void stored_serves_init(struct pool *pool)
{
    pool_init(pool, sizeof(struct stored_serve), SERVES_MAX);
}

void stored_serves_free(struct pool *pool)
{
    struct stored_serve *serve;
    POOL_EACH(serve, pool)
    serve_free(serve);
    pool_free(pool);
}

static void serve_finish(struct core *core, pool_handle handle, enum toystore_status status)
{
    struct stored_serve *serve = pool_get(&core->sum_serves->stored, handle);
    reply(core, &serve->origin, status,
          (struct wire_list){serve->size_count, buf_slice(&serve->sizes)});
    pace_end(core, &serve->pacing.step);
    serve_free(serve);
    pool_delete(&core->sum_serves->stored, handle);
}

/* Advances to the next requested file. Returns false if there is none. */
static bool next_file(struct stored_serve *serve)
{
    struct op_id file;
    char text[OP_TEXT_SIZE + 1];
    if (serve->left == 0 || !wire_get_OPID(&serve->cursor, &file))
        return false;
    serve->left--;
    op_text(text, &file);
    serve->key.size = 0;
    key_listing(&serve->key, files_directory(), key_cookie(slice_str(text)), slice_str(text));
    return true;
}

/* Returns the file's size without its holes, whose bytes the record stores in `rdev`. Returns
 * UINT64_MAX for a deleted file. */
static uint64_t allocated_size(const struct listing *listing)
{
    const struct toystore_attributes *attributes = &listing->attributes;
    if (listing->kind == TOYSTORE_TOMBSTONE)
        return UINT64_MAX;
    return (attributes->size - min_u64(attributes->rdev, attributes->size)) |
           (attributes->flags & FLAG_VERSIONED ? STORED_IS_VERSIONED : 0);
}

static void add_size(struct stored_serve *serve, uint64_t size)
{
    wire_put_U64(&serve->sizes, size);
    serve->size_count++;
}

static void scan_on_turn(struct core *core, struct pace_step *step);

static void scan_on_result(struct core *core, const struct core_event *event, struct resume resume)
{
    struct stored_serve *serve = pool_get(&core->sum_serves->stored, resume.handle);
    size_t at = 0, found = 0;
    bool left = true;
    while (left && event->status == 0) {
        int order = 1;
        while (at < event->pair_count &&
               (order = slice_compare(event->pairs[at].key, buf_slice(&serve->key))) < 0)
            at++;
        bool is_covered = event->bytes != NULL &&
                          slice_compare(buf_slice(&serve->key), blob_slice(event->bytes)) <= 0;
        if (at == event->pair_count && event->more && !is_covered)
            break; /* the file may follow these entries */
        struct listing listing;
        bool exists = at < event->pair_count && order == 0 &&
                      listing_decode(event->pairs[at].key, event->pairs[at].value, &listing);
        add_size(serve, exists ? allocated_size(&listing) : UINT64_MAX);
        found++;
        left = next_file(serve);
    }
    bool is_late = serve->size_count > 0 && core->now_us >= serve->pacing.reply_us;
    if (event->status != 0 || !left || is_late) {
        serve_finish(core, resume.handle, event->status == 0 ? TOYSTORE_OK : TOYSTORE_IO);
        return;
    }
    serve->run = found * RUN_DENSE >= serve->run ? min_size(2 * serve->run, RUN_MAX)
                                                 : max_size(serve->run / 2, 1);
    sum_pacing_next(core, &serve->pacing, scan_on_turn);
}

static void scan_on_turn(struct core *core, struct pace_step *step)
{
    const struct stored_serve *serve = container_of(step, struct stored_serve, pacing.step);
    disk_scan_bounded(core, buf_slice(&serve->key), buf_slice(&serve->end), serve->run,
                      resume_to(scan_on_result, serve->handle, 0));
}

/* The node may have restarted, or lost a partition, since it was chosen for these files. */
static bool can_count_all(struct core *core, const struct wire_list *files)
{
    struct cursor cursor = cursor_of(files->items);
    struct op_id file;
    char key[PART_KEY_SIZE_MAX];
    for (uint32_t i = 0; i < files->count && wire_get_OPID(&cursor, &file); i++) {
        struct slice record = slice_public(key_part(key, KEY_FILES, &file, NULL));
        if (!sum_can_count(core, view_partition_of(core, record)))
            return false;
    }
    return true;
}

void stored_handle(struct core *core, const struct rpc_request *request)
{
    struct stored_request ask;
    struct paced_stored_request paced;
    pool_handle handle;
    if (!stored_request_decode(request->params, &ask) || ask.files.count > FILES_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Stored");
        return;
    }
    enum admit admit = view_admit_layouts(core, ask.layout_oldest, ask.layout_newest, request);
    if (admit == ADMIT_PARKED)
        return;
    if (admit == ADMIT_STALE || !can_count_all(core, &ask.files)) {
        reply(core, &request->origin, admit == ADMIT_STALE ? TOYSTORE_STALE : TOYSTORE_MUTE,
              (struct wire_list){0});
        return;
    }
    struct stored_serve *serve = pool_new(&core->sum_serves->stored, &handle);
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "too many usage counts are in progress; try again");
        return;
    }
    *serve = (struct stored_serve){.origin = request->origin,
                                   .handle = handle,
                                   .frame = blob_ref(request->frame),
                                   .cursor = cursor_of(ask.files.items),
                                   .left = ask.files.count,
                                   .run = 1};
    key_listing(&serve->end, files_directory(), UINT64_MAX, slice_of(NULL, 0));
    if (paced_stored_request_decode(request->params, &paced))
        sum_pacing_init(core, &serve->pacing, paced.priority);
    else
        serve->pacing.reply_us = UINT64_MAX; /* an older member needs all sizes in one reply */
    if (next_file(serve))
        sum_pacing_next(core, &serve->pacing, scan_on_turn);
    else
        serve_finish(core, handle, TOYSTORE_OK);
}
