/* Every reader of file records in a node understands trees of pages. The trees are built by hand.
 * The linker wraps coord_fetch(), which counts the fetched pages, and base_realloc(). */
#include "../../page_tree.h"
#include "../../sim/scratch_model.h"
#include "../snapshots/take.h"
#include "heap.h"

#include "base/external_sorter.h"
#include "core/check/check.h"
#include "core/coord/coord.h"
#include "core/losses/losses.h"
#include "core/repair/chunk_reference_search.h"
#include "core/merge/merge_tasks.h"
#include "core/retire/clean_session_end.h"
#include "core/retire/retire_priv.h"
#include "rules/key.h"
#include "wire/page_cursor.h"

#include <sys/stat.h>

enum { SWEPT_MS = 45000, PARTS_MAX = 70000, CHUNKS = 16, NODES = 3 };

#define NAME       "image"
#define CHUNK_SIZE sizeof(uint64_t)

static const struct op_id file = {{{7}}, 1};
static unsigned writer, page_fetches;
static struct arena arena;
static struct op_id chunks[PARTS_MAX]; /* chunk i has the number i */
static struct file_page pages[PARTS_MAX];
static size_t chunk_count, page_count;

/* NOLINTBEGIN(*-reserved-identifier): the linker prescribes these names */
typeof(coord_fetch) __real_coord_fetch, __wrap_coord_fetch;

void __wrap_coord_fetch(struct core *core, const struct toystore_request *request,
                        ask_done_fn *done, uint64_t handle)
{
    page_fetches += key_has_prefix(slice_public(request->key), KEY_PAGES);
    __real_coord_fetch(core, request, done, handle);
}
/* NOLINTEND(*-reserved-identifier) */

static bool has_no_cleanups(void *arg)
{
    (void)arg;
    return false;
}

static void start(unsigned nodes, bool has_snapshots)
{
    cluster_keeps_past(has_snapshots);
    cluster_start(nodes);
    cluster_run_ms(10000);
    writer = cluster_join_client();
    clean_end_set_cleanups(cluster_core(writer), has_no_cleanups, NULL);
}

static int stop(void **state)
{
    (void)state;
    cluster_stop();
    cluster_configure(NULL);
    arena_free(&arena);
    chunk_count = page_count = 0;
    return 0;
}

/* ---- the file ---- */

static struct slice keep(struct buf *buf)
{
    struct slice kept = arena_copy(&arena, buf_slice(buf));
    buf_free(buf);
    return kept;
}

static const struct toystore_result *call_part(unsigned node, const char *prefix,
                                               const struct op_id *name,
                                               struct toystore_request request)
{
    char key[PART_KEY_SIZE_MAX];
    request.key = key_part(key, prefix, &file, name);
    request.kind = TOYSTORE_INTERNAL;
    return cluster_call(node, &request);
}

static struct op_id store_part(const char *prefix, struct slice value)
{
    struct op_id name = core_op_new(cluster_core(writer));
    struct toystore_request store = {.type = TOYSTORE_STORE, .value = slice_to_public(value)};
    assert_int_equal(call_part(writer, prefix, &name, store)->status, TOYSTORE_OK);
    return name;
}

static void delete_part(const char *prefix, const struct op_id *name)
{
    struct toystore_request deletion = {.type = TOYSTORE_STORE, .change = TOYSTORE_DELETE};
    assert_int_equal(call_part(0, prefix, name, deletion)->status, TOYSTORE_OK);
}

static bool exists(const char *prefix, const struct op_id *name)
{
    struct toystore_request fetch = {.type = TOYSTORE_FETCH};
    return call_part(0, prefix, name, fetch)->status == TOYSTORE_OK;
}

static struct op_id store_page(const struct file_page *page, struct slice value)
{
    assert_in_range(page_count, 0, PARTS_MAX - 1);
    pages[page_count] = *page;
    pages[page_count].page = store_part(KEY_PAGES, value);
    return pages[page_count++].page;
}

static void store_chunks(size_t count)
{
    for (uint64_t number = chunk_count; count-- > 0; number = ++chunk_count)
        chunks[number] = store_part(KEY_CHUNKS, slice_of(&number, sizeof number));
}

/* Returns `count` extents from the position `first`, which repeat the first `period` chunks. */
static struct slice extents_of(uint64_t first, uint64_t count, uint64_t period)
{
    struct buf rows = {0};
    for (uint64_t i = first; i < first + count; i++) {
        uint64_t number = i % period;
        file_put_extent(&rows, i * CHUNK_SIZE, &chunks[number], slice_of(&number, sizeof number));
    }
    return keep(&rows);
}

/* Stores an extent tree with one root of height 3 over CHUNKS new chunks, and a usage tree of
 * height 2. That also lists one further chunk, chunks[CHUNKS], which no extent uses. */
static struct slice store_trees(void)
{
    struct buf roots = {0}, usage = {0};
    store_chunks(CHUNKS + 1);
    for (size_t i = 0; i <= CHUNKS; i++)
        file_usage_put(&usage, &(struct chunk_usage){chunks[i], CHUNK_SIZE, CHUNK_SIZE});
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 3, 2, 2},
               extents_of(0, CHUNKS, CHUNKS), store_page);
    tree_build(&roots, (struct tree_shape){FILE_TREE_USAGE, 2, 3, 2}, keep(&usage), store_page);
    return keep(&roots);
}

/* Returns the name of the last stored page of this kind. */
static const struct op_id *page_at(enum file_tree tree, unsigned height)
{
    size_t i = page_count - 1;
    for (; pages[i].tree != tree || pages[i].height != height; i--)
        assert_true(i > 0);
    return &pages[i].page;
}

/* Returns the roots with a wrong summary in the first. */
static struct slice misfit(struct slice roots)
{
    struct buf changed = {0};
    struct file_page first = file_index_row(roots, 0);
    first.summary.count++;
    file_index_put(&changed, &first);
    buf_append(&changed, roots.data + FILE_INDEX_SIZE, roots.size - FILE_INDEX_SIZE);
    return keep(&changed);
}

static struct version version_of(struct tree_record record, uint64_t extent_count)
{
    struct buf bytes = {0};
    record.name = NAME;
    tree_put_record(&bytes, record);
    return (struct version){.kind = TOYSTORE_INTERNAL,
                            .attributes = {.mode = S_IFREG | 0644,
                                           .size = extent_count * CHUNK_SIZE,
                                           .file = op_to_public(file)},
                            .value = keep(&bytes)};
}

static void publish(struct tree_record record, uint64_t extent_count)
{
    struct version version = version_of(record, extent_count);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .exclusive = true,
                                   .attributes = version.attributes,
                                   .value = slice_to_public(version.value)};
    assert_int_equal(call_part(writer, KEY_FILES, NULL, put)->status, TOYSTORE_OK);
    put = (struct toystore_request){.type = TOYSTORE_PUT,
                                    .key = bytes_text(NAME),
                                    .kind = TOYSTORE_REFERENCE,
                                    .attributes = version.attributes};
    assert_int_equal(cluster_call(writer, &put)->status, TOYSTORE_OK);
}

static void publish_roots(struct slice roots)
{
    publish((struct tree_record){.roots = roots}, CHUNKS);
}

/* ---- the sweep and clean ends ---- */

static struct op_id store_orphan_page(void)
{
    return store_part(KEY_PAGES, extents_of(CHUNKS, 1, CHUNKS + 1));
}

static void kill_writer_and_sweep(void)
{
    cluster_kill(writer);
    cluster_run_ms(SWEPT_MS);
}

static void the_sweep_keeps_both_trees_and_the_chunks_of_extents(void **state)
{
    (void)state;
    start(NODES, false);
    publish_roots(store_trees());
    struct op_id orphan = store_orphan_page();
    kill_writer_and_sweep();
    assert_false(exists(KEY_PAGES, &orphan));
    for (size_t i = 0; i <= CHUNKS; i++)
        assert_int_equal(exists(KEY_CHUNKS, &chunks[i]), i < CHUNKS);
    for (size_t i = 0; i < page_count; i++)
        assert_true(exists(KEY_PAGES, &pages[i].page));
}

/* The first four cases lose a leaf or an index page of either tree. */
static void the_sweep_deletes_nothing_if_a_page_is_not_intact(void **state)
{
    for (unsigned fault = 0; fault < 5; fault++) {
        start(1, false);
        struct slice roots = store_trees();
        publish_roots(fault == 4 ? misfit(roots) : roots);
        struct op_id orphan = store_orphan_page();
        if (fault < 4)
            delete_part(KEY_PAGES, page_at((enum file_tree)(fault % 2), fault / 2));
        kill_writer_and_sweep();
        const struct sweep *sweep = &cluster_core(0)->retire->sweep;
        assert_true(sweep->files_read > 0 && exists(KEY_PAGES, &orphan));
        assert_int_equal(sweep->deleted, 0);
        stop(state);
    }
}

/* In batches of 1,024 keys, the sweep would read the tree more than four times over. */
static void the_sweep_reads_a_large_tree_once_and_counts_its_pages(void **state)
{
    enum { COUNT = 8192 };
    struct buf roots = {0};
    (void)state;
    start(1, false);
    store_chunks(COUNT);
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 2, 4, 32},
               extents_of(0, COUNT, COUNT), store_page);
    publish((struct tree_record){.roots = keep(&roots)}, COUNT);
    page_fetches = 0;
    kill_writer_and_sweep();
    const struct sweep *sweep = &cluster_core(0)->retire->sweep;
    assert_int_equal(sweep->keys_read, COUNT + page_count);
    assert_in_range(page_fetches, page_count, page_count + page_count / 10);
    assert_int_equal(sweep->pages_read, page_fetches);
    assert_int_equal(sweep->deleted, 0);
}

static void an_index_page_stands_for_its_children(void **state)
{
    (void)state;
    start(NODES, false);
    struct slice roots = store_trees();
    publish_roots(roots);
    assert_false(clean_end_is_proven(cluster_core(writer))); /* only a usage row has that chunk */
    publish((struct tree_record){.extents = extents_of(CHUNKS, 1, CHUNKS + 1), .roots = roots},
            CHUNKS + 1);
    assert_true(clean_end_is_proven(cluster_core(writer)));
    struct buf unpublished = {0};
    tree_build(&unpublished, (struct tree_shape){FILE_TREE_EXTENTS, 2, 2, 2},
               extents_of(0, 8, CHUNKS), store_page);
    assert_false(clean_end_is_proven(cluster_core(writer)));
    publish_roots(keep(&unpublished));
    assert_true(clean_end_is_proven(cluster_core(writer)));
}

/* ---- chunk_use ---- */

static struct {
    struct blob *key;
    enum chunk_user user;
    bool is_done;
} search;

static void search_on_done(struct core *core, enum chunk_user user, struct slice name)
{
    (void)core, (void)name;
    blob_unref(&search.key);
    search.user = user;
    search.is_done = true;
}

static void search_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    chunk_use_find(core, SEARCH_OF_ORPHANS, &search.key, 1, REREAD_NEVER, search_on_done);
}

static void search_begin(const char *prefix, const struct op_id *name)
{
    char key[PART_KEY_SIZE_MAX];
    search.key = blob_copy(slice_public(key_part(key, prefix, &file, name)));
    search.is_done = false;
    page_fetches = 0;
    cluster_resume(0, resume_to(search_in_core, 0, 0));
}

static enum chunk_user search_finish(void)
{
    cluster_run_until(&search.is_done, 3600000);
    return search.user;
}

static enum chunk_user user_of(const char *prefix, const struct op_id *name)
{
    search_begin(prefix, name);
    return search_finish();
}

static void a_search_finds_every_part_of_both_trees(void **state)
{
    (void)state;
    start(NODES, false);
    struct slice roots = store_trees();
    publish_roots(roots);
    struct op_id orphan = store_orphan_page();
    for (size_t i = 0; i <= CHUNKS; i++)
        assert_int_equal(user_of(KEY_CHUNKS, &chunks[i]), i < CHUNKS ? USER_FILE : USER_NONE);
    for (size_t i = 0; i < page_count; i++)
        assert_int_equal(user_of(KEY_PAGES, &pages[i].page), USER_FILE);
    uint64_t before = chunk_use_pages_read(cluster_core(0), SEARCH_OF_ORPHANS);
    assert_int_equal(user_of(KEY_PAGES, &orphan), USER_NONE);
    assert_int_equal(page_fetches, 7 + 5); /* the index pages */
    assert_int_equal(chunk_use_pages_read(cluster_core(0), SEARCH_OF_ORPHANS), before + 7 + 5);

    publish_roots(misfit(roots));
    assert_int_equal(user_of(KEY_CHUNKS, &chunks[CHUNKS]), USER_FILE);
    publish_roots(roots);
    delete_part(KEY_PAGES, page_at(FILE_TREE_EXTENTS, 1));
    assert_int_equal(user_of(KEY_CHUNKS, &chunks[CHUNKS]), USER_UNKNOWN);
}

/* Returns the rows of the first `count` stored pages, which are leaves. */
static struct slice leaves(size_t count)
{
    struct buf rows = {0};
    for (size_t i = 0; i < count; i++)
        file_index_put(&rows, &pages[i]);
    return keep(&rows);
}

/* Stores a new index page over those leaves, and returns its row. */
static struct slice new_root(size_t leaf_count)
{
    struct buf root = {0};
    tree_add_page(&root, FILE_TREE_EXTENTS, 1, leaves(leaf_count), store_page);
    return keep(&root);
}

static void a_search_reads_a_leaf_of_several_snapshots_once(void **state)
{
    (void)state;
    start(NODES, true);
    publish_roots(store_trees());
    take(0, "all");
    publish_roots(new_root(7));
    cluster_run_ms(5000);
    assert_int_equal(user_of(KEY_CHUNKS, &chunks[CHUNKS - 1]), USER_SNAPSHOT);
    assert_int_equal(page_fetches, 8 + 1 + 7);
    assert_int_equal(user_of(KEY_PAGES, page_at(FILE_TREE_USAGE, 0)), USER_SNAPSHOT);
}

static void a_search_goes_on_in_a_newer_version(void **state)
{
    enum { COUNT = 200 };
    struct buf roots = {0};
    (void)state;
    start(NODES, false);
    store_chunks(2);
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 2, 1, 16}, extents_of(0, COUNT, 1),
               store_page);
    publish_roots(keep(&roots));
    const struct op_id *freed = page_at(FILE_TREE_EXTENTS, 1);
    struct slice newer = new_root(COUNT);
    cluster_slow_reads(0, 5, 0);
    search_begin(KEY_CHUNKS, &chunks[1]);
    cluster_run_ms(100);
    publish_roots(newer);
    delete_part(KEY_PAGES, freed);
    assert_in_range(page_fetches, 1, COUNT - 16);
    assert_int_equal(search_finish(), USER_NONE);
    assert_in_range(page_fetches, COUNT, COUNT + 16);
}

/* ---- the check ---- */

static struct check_summary check_store(void)
{
    const struct check_result *result;
    uint64_t id = check_begin(cluster_core(0), slice_of(NULL, 0), slice_of(NULL, 0));
    page_fetches = 0;
    for (unsigned ms = 0; (result = check_result(cluster_core(0), id)) == NULL; ms += 100) {
        assert_in_range(ms, 0, 1000000);
        cluster_run_ms(100);
    }
    struct check_summary summary = result->summary;
    assert_int_equal(summary.problem.size, 0);
    check_end(cluster_core(0), id);
    return summary;
}

static uint32_t buffer_size;

static void set_buffer_size(unsigned node, struct core_config *config)
{
    (void)node;
    config->check_buffer_size = buffer_size;
}

static void start_with_buffers(uint32_t size, bool has_snapshots)
{
    buffer_size = size;
    cluster_configure(set_buffer_size);
    start(1, has_snapshots);
}

/* A session that no member has, so that its parts count as leaked, and that no sweep visits. */
static void store_leaks(void)
{
    const struct op_id first = {{{0, 1}}, 1};
    struct toystore_request store = {.type = TOYSTORE_STORE, .value = bytes_text("leak")};
    assert_int_equal(call_part(0, KEY_PAGES, &first, store)->status, TOYSTORE_OK);
    assert_int_equal(call_part(0, KEY_CHUNKS, &first, store)->status, TOYSTORE_OK);
    cluster_run_ms(10000);
}

/* The first four cases lose a leaf or an index page of either tree. */
static void a_check_reports_lost_pages_and_then_no_leaks(void **state)
{
    enum { MISFIT = 4, LOST_CHUNK, INTACT };
    for (unsigned fault = 0; fault <= INTACT; fault++) {
        start_with_buffers(fault % 2 == 0 ? 0 : SCRATCH_BUFFER_SIZE_MIN, false);
        struct slice roots = store_trees();
        publish_roots(fault == MISFIT ? misfit(roots) : roots);
        if (fault < MISFIT)
            delete_part(KEY_PAGES, page_at((enum file_tree)(fault % 2), fault / 2));
        if (fault == LOST_CHUNK)
            delete_part(KEY_CHUNKS, &chunks[CHUNKS - 1]);
        store_leaks();
        struct check_summary summary = check_store();
        assert_int_equal(summary.lost, fault != INTACT);
        assert_int_equal(summary.unreferenced_chunks, fault > MISFIT ? 2 : 0);
        assert_true(fault != INTACT || summary.chunks == CHUNKS + page_count);
        stop(state);
    }
}

/* The versions reach the same leaves from roots of three heights, and from a flat record. */
static void a_check_reads_a_shared_page_once(void **state)
{
    for (uint32_t size = 0; size <= SCRATCH_BUFFER_SIZE_MIN; size += SCRATCH_BUFFER_SIZE_MIN) {
        start_with_buffers(size, true);
        struct slice roots = store_trees();
        publish((struct tree_record){.roots = leaves(CHUNKS / 2), .is_flat = true}, CHUNKS);
        take(0, "flat");
        publish_roots(roots);
        take(0, "tall");
        publish_roots(leaves(3));
        take(0, "leaves");
        publish_roots(new_root(7));
        cluster_run_ms(10000);
        struct check_summary summary = check_store();
        assert_int_equal(summary.lost + summary.degraded + summary.unreferenced_chunks, 0);
        assert_int_equal(summary.chunks, CHUNKS + page_count);
        assert_int_equal(page_fetches, page_count);
        stop(state);
    }
}

struct cost {
    size_t memory;
    uint64_t file_size;
};

static struct cost cost_of_check(uint64_t leaf_count, size_t leaf_rows)
{
    struct buf roots = {0};
    start_with_buffers(4096, false);
    store_chunks(CHUNKS);
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 2, leaf_rows, 64},
               extents_of(0, leaf_count * leaf_rows, CHUNKS), store_page);
    publish((struct tree_record){.roots = keep(&roots)}, leaf_count * leaf_rows);
    cluster_run_ms(120000); /* the node forgets the recent puts */
    size_t before = heap_peak = heap_size();
    struct cost cost = {0};
    const struct check_result *result;
    samples_heap = true;
    uint64_t id = check_begin(cluster_core(0), slice_of(NULL, 0), slice_of(NULL, 0));
    while ((result = check_result(cluster_core(0), id)) == NULL) {
        cluster_run_ms(1);
        cost.file_size = max_u64(cost.file_size, cluster_scratch(0)->size);
    }
    samples_heap = false;
    cost.memory = heap_peak - before;
    assert_int_equal(result->summary.chunks, CHUNKS + page_count);
    print_message("%zu pages: %zu bytes of memory, %llu in the file\n", page_count, cost.memory,
                  (unsigned long long)cost.file_size);
    stop(NULL);
    return cost;
}

static void the_memory_of_a_check_does_not_grow_with_the_pages(void **state)
{
    enum { FEW = 6000, MANY = 4 * FEW, BYTES_PER_PAGE = 12 };
    (void)state;
    size_t few = cost_of_check(FEW, 1).memory;
    assert_in_range(cost_of_check(MANY, 1).memory, 0, few + (size_t)(MANY - FEW) * BYTES_PER_PAGE);
}

static void the_file_of_a_check_does_not_grow_with_the_extents(void **state)
{
    (void)state;
    uint64_t few = cost_of_check(200, 64).file_size;
    assert_in_range(cost_of_check(200, 512).file_size, 1, 2 * few);
}

/* ---- the raw get ---- */

static const struct toystore_result *raw_get(void)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text(NAME), .simple = true};
    return cluster_call(1, &get);
}

/* The record's own extent puts the last chunk over chunk 0, which has been freed. */
static void a_raw_get_reads_the_extent_tree(void **state)
{
    uint64_t content[CHUNKS];
    struct buf top = {0};
    (void)state;
    start(NODES, false);
    struct slice roots = store_trees();
    for (size_t i = 0; i < CHUNKS; i++)
        content[i] = i > 0 ? i : CHUNKS;
    file_put_extent(&top, 0, &chunks[CHUNKS], slice_of(content, CHUNK_SIZE));
    publish((struct tree_record){.extents = keep(&top), .roots = roots}, CHUNKS);
    delete_part(KEY_CHUNKS, &chunks[0]);
    delete_part(KEY_PAGES, page_at(FILE_TREE_USAGE, 2));
    const struct toystore_result *result = raw_get();
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(slice_equal(slice_public(result->versions[0].value), BYTES_OF(content)));
    publish_roots(misfit(roots));
    assert_int_equal(raw_get()->status, TOYSTORE_IO);
    publish_roots(roots);
    delete_part(KEY_PAGES, page_at(FILE_TREE_EXTENTS, 2));
    assert_int_equal(raw_get()->status, TOYSTORE_UNAVAILABLE);
}

/* ---- the copy of a version that has lost in a merge ---- */

static struct version loser;

static void displace_in_core(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    char key[PART_KEY_SIZE_MAX];
    struct version winner = version_of((struct tree_record){0}, 0);
    (void)event, (void)resume;
    merge_tasks_on_displaced(core, slice_public(key_part(key, KEY_FILES, &file, NULL)), &winner,
                             &loser);
}

static void displace(struct tree_record record, uint64_t extent_count)
{
    publish((struct tree_record){0}, 0);
    loser = version_of(record, extent_count);
    loser.op = core_op_new(cluster_core(writer));
    loser.checksum = version_checksum(&loser);
    cluster_resume(0, resume_to(displace_in_core, 0, 0));
    for (unsigned ms = 0; merge_tasks_are_pending(cluster_core(0)); ms += 1000) {
        assert_in_range(ms, 0, 3600000);
        cluster_run_ms(1000);
    }
    cluster_run_ms(5000); /* a loss is recorded meanwhile */
}

static struct slice read_copy(const struct op_id *copy, const char *prefix,
                              const struct op_id *name)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = name != NULL ? TOYSTORE_FETCH : TOYSTORE_GET,
                                       .key = key_part(key, prefix, copy, name)};
    const struct toystore_result *result = cluster_call(0, &request);
    assert_int_equal(result->status, TOYSTORE_OK);
    return arena_copy(&arena, slice_public(result->versions[0].value));
}

/* Asserts that the conflict file has extents_of(first, count, CHUNKS) in intact pages. */
static struct file_pieces assert_copy(uint64_t first, uint64_t count)
{
    const struct toystore_result *result = cluster_get(0, NAME);
    assert_int_equal(result->version_count, 2);
    struct op_id copy = op_from_public(result->versions[1].attributes.file);
    struct page_cursor cursor = {0};
    struct file_pieces pieces;
    struct slice extents;
    uint64_t position = first;
    assert_int_equal(file_pieces_open(read_copy(&copy, KEY_FILES, NULL), &pieces), 0);
    page_cursor_start(&cursor, &arena, &pieces, WALK_BOTH_TREES);
    while (page_cursor_next(&cursor)) {
        struct slice value = read_copy(&copy, KEY_PAGES, &cursor.page.page);
        assert_int_equal(page_cursor_enter(&cursor, value, &extents), 0);
        assert_in_range(cursor.page.rows, 1, 128);
        for (struct file_extent extent; file_extent_take(&extents, 0, &extent) == 0; position++) {
            assert_int_equal(extent.offset, position * CHUNK_SIZE);
            uint64_t number = position % CHUNKS;
            assert_true(slice_equal(read_copy(&copy, KEY_CHUNKS, &extent.chunk), BYTES_OF(number)));
        }
    }
    assert_int_equal(position, first + count);
    return pieces;
}

/* The record's own extents hide the first leaf. The other leaves need roots of height 0, 1 or 2. */
static void the_copy_has_an_extent_tree_of_its_own(void **state)
{
    static const uint64_t leaf_counts[] = {0, 8, 9, 128, 129, 1024, 1025};
    for (size_t i = 0; i < ARRAY_COUNT(leaf_counts); i++) {
        uint64_t count = leaf_counts[i];
        struct buf roots = {0}, usage = {0};
        start(1, false);
        store_chunks(CHUNKS);
        tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 2, 1, 16},
                   extents_of(0, count + 1, CHUNKS), store_page);
        file_usage_put(&usage, &(struct chunk_usage){chunks[0], CHUNK_SIZE, CHUNK_SIZE});
        tree_add_page(&roots, FILE_TREE_USAGE, 0, keep(&usage), store_page);
        displace((struct tree_record){.extents = extents_of(0, 1, CHUNKS),
                                      .roots = keep(&roots),
                                      .notes = FILE_NOTE_DURABLE},
                 count + 1);
        struct file_pieces copy = assert_copy(1, count);
        assert_true(copy.is_indexed && copy.extents.size == FILE_EXTENT_SIZE);
        assert_int_equal(copy.usage_page_count + copy.notes, 0);
        assert_in_range(copy.page_count, count > 0, 8);
        stop(state);
    }
}

static void the_copy_of_a_flat_record_is_flat(void **state)
{
    enum { COUNT = 200 };
    struct buf roots = {0};
    (void)state;
    start(NODES, false);
    store_chunks(CHUNKS);
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 0, 1, 0},
               extents_of(0, COUNT, CHUNKS), store_page);
    displace((struct tree_record){.roots = keep(&roots), .is_flat = true}, COUNT);
    struct file_pieces copy = assert_copy(0, COUNT);
    assert_true(!copy.is_indexed && copy.page_count == COUNT);
}

static void a_version_with_a_page_that_does_not_fit_is_a_loss(void **state)
{
    (void)state;
    start(NODES, false);
    displace((struct tree_record){.roots = misfit(store_trees())}, CHUNKS);
    assert_int_equal(cluster_get(0, NAME)->version_count, 1);
    assert_int_equal(cluster_get(0, KEY_LOSSES)->status, TOYSTORE_OK);
}

/* ---- a disk image ---- */

/* Each walk over the tree takes minutes. */
static void the_jobs_end_for_60000_pages(void **state)
{
    enum { COUNT = 60000, LOAD_MS = 5 };
    struct buf rows = {0};
    (void)state;
    start(1, false);
    store_chunks(CHUNKS + 1);
    tree_build(&rows, (struct tree_shape){FILE_TREE_EXTENTS, 2, 1, 128},
               extents_of(0, COUNT, CHUNKS), store_page);
    struct tree_record record = {.roots = keep(&rows)};
    cluster_slow_reads(0, LOAD_MS, 0);
    displace(record, COUNT);
    assert_int_equal(cluster_get(0, NAME)->version_count, 2);
    publish(record, COUNT);
    uint64_t began_us = cluster_now_us();
    assert_int_equal(user_of(KEY_CHUNKS, &chunks[CHUNKS]), USER_NONE);
    assert_true(cluster_now_us() - began_us > UINT64_C(1000) * COUNT * LOAD_MS);
    cluster_kill(writer);
    for (unsigned minutes = 0; exists(KEY_CHUNKS, &chunks[CHUNKS]); minutes++) {
        assert_in_range(minutes, 0, 30);
        cluster_run_ms(MINUTE_MS);
    }
    assert_int_equal(cluster_core(0)->retire->sweep.deleted, 1);
}

#define TEST(name) cmocka_unit_test_teardown(name, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(the_sweep_keeps_both_trees_and_the_chunks_of_extents),
                                       TEST(the_sweep_deletes_nothing_if_a_page_is_not_intact),
                                       TEST(the_sweep_reads_a_large_tree_once_and_counts_its_pages),
                                       TEST(an_index_page_stands_for_its_children),
                                       TEST(a_search_finds_every_part_of_both_trees),
                                       TEST(a_search_reads_a_leaf_of_several_snapshots_once),
                                       TEST(a_search_goes_on_in_a_newer_version),
                                       TEST(a_check_reports_lost_pages_and_then_no_leaks),
                                       TEST(a_check_reads_a_shared_page_once),
                                       TEST(the_memory_of_a_check_does_not_grow_with_the_pages),
                                       TEST(the_file_of_a_check_does_not_grow_with_the_extents),
                                       TEST(a_raw_get_reads_the_extent_tree),
                                       TEST(the_copy_has_an_extent_tree_of_its_own),
                                       TEST(the_copy_of_a_flat_record_is_flat),
                                       TEST(a_version_with_a_page_that_does_not_fit_is_a_loss),
                                       TEST(the_jobs_end_for_60000_pages)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
