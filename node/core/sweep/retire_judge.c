/* retire_judge: what does a file name, for ever? For the sweep of a retired session's
 * chunks: one that is deleted must not be named by any version that may yet appear.
 *
 * Every storing member has noted the retirement, so nothing new is begun in its name; what was
 * begun before stands on some disk. So all storing members are asked, twice, with one layout live:
 * all owners show the same record, without siblings, and nobody else shows anything; twice, since a
 * copy may be on its way from one to the other. Then that version is the only one there is, and
 * whoever replaces it names of such chunks what it names. It is made durable, lest a power loss
 * bring back the one before, and looked at once more, should that have come in between. Enters from
 * orphan_sweep_file.c; leaves to GET at the members, FETCH of pages, SYNC. */
#include <stdio.h>
#include <stdlib.h>

#include "core/ask/ask.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/version.h"
#include "wire/page_cursor.h"

enum { JUDGE_ROUNDS = 2 };

struct sweep_file {
    uint64_t handle; /* its slot */
    struct op_id id;
    struct sweep_piece *candidates; /* borrowed, and sorted by op */
    size_t candidate_count;
    size_t unnamed_chunks, unnamed_pages; /* candidates without `is_named` */
    sweep_judged_fn *done;
    char key[PART_KEY_SIZE_MAX];
    uint32_t partition;
    struct view view;
    node_id *members;
    size_t member_count;
    unsigned round; /* 0 in retire_read() */
    bool shown;
    struct blob *record; /* that the owners show */
    struct arena arena;
    struct record decoded;
    struct visible unread; /* versions of `decoded` */
    struct page_cursor cursor;
    struct sweep_verdict verdict; /* so far */
    struct timer timer;
};

static struct sweep_file *file_of(struct core *core, uint64_t handle)
{
    assert(core->retire->sweep.judges[handle] != NULL);
    return core->retire->sweep.judges[handle];
}

static void file_free(struct sweep *sweep, size_t slot)
{
    struct sweep_file *file = sweep->judges[slot];
    if (!file)
        return;
    sweep->judges[slot] = NULL;
    blob_unref(&file->record);
    arena_free(&file->arena);
    free(file->members);
    free(file);
}

void retire_judge_free(struct sweep *sweep)
{
    for (size_t slot = 0; slot < SWEEP_FILES_MAX; slot++)
        file_free(sweep, slot);
}

static int by_op(const void *a, const void *b)
{
    const struct sweep_piece *x = a, *y = b;
    return op_id_compare(&x->op, &y->op);
}

static void judged(struct core *core, struct timer *timer)
{
    size_t slot = timer->handle;
    sweep_judged_fn *done = file_of(core, slot)->done;
    struct sweep_verdict verdict = file_of(core, slot)->verdict;
    file_free(&core->retire->sweep, slot);
    done(core, slot, &verdict);
}

static void end(struct core *core, struct sweep_file *file, bool known)
{
    file->verdict.known = known;
    file->timer.handle = file->handle;
    timer_set(core, &file->timer, core->now_us, judged);
}

static void ask_round(struct core *core, struct sweep_file *file);

/* ---- what it names ---- */

/* A chunk and a page may have the same op, so every candidate with it is marked. */
static void name(struct sweep_file *file, const struct op_id *op)
{
    struct sweep_piece *first = file->candidates, *last = first + file->candidate_count;
    struct sweep_piece *found =
        bsearch(&(struct sweep_piece){.op = *op}, first, file->candidate_count, sizeof *first, by_op);
    while (found != NULL && found > first && op_id_equal(&found[-1].op, op))
        found--;
    for (; found != NULL && found < last && op_id_equal(&found->op, op); found++) {
        if (!found->is_named)
            --*(found->page ? &file->unnamed_pages : &file->unnamed_chunks);
        found->is_named = true;
    }
}

static bool name_all(struct sweep_file *file, struct slice extents, size_t patch_size)
{
    struct file_extent extent;
    while (extents.size > 0) {
        if (file_extent_take(&extents, patch_size, &extent) != 0)
            return false;
        if (extent.chunk.sequence != 0)
            name(file, &extent.chunk);
    }
    return true;
}

static void synced(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct sweep_file *file = file_of(core, handle);
    if (result->status == TOYSTORE_OK)
        ask_round(core, file); /* the last one: is it still what everybody shows? */
    else
        end(core, file, false);
}

static void make_durable(struct core *core, struct sweep_file *file)
{
    if (file->round == 0) {
        end(core, file, file->decoded.sloppy_count == 0);
        return;
    }
    struct toystore_bytes key = {file->key, strlen(file->key)};
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = key, .keys = &key, .key_count = 1};
    ask(core, &request, NULL, synced, file->handle);
}

static void next_page(struct core *core, struct sweep_file *file);
static void next_version(struct core *core, struct sweep_file *file);

static void page_on_fetched(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct sweep_file *file = file_of(core, handle);
    struct slice extents;
    if (result->status != TOYSTORE_OK || result->version_count != 1 || core->stopping ||
        page_cursor_enter(&file->cursor, slice_public(result->versions[0].value), &extents) != 0 ||
        !name_all(file, extents, 0)) {
        end(core, file, false);
        return;
    }
    core->retire->sweep.pages_read++;
    next_page(core, file);
}

/* A verdict that permits deletions needs every page. retire_read() only removes candidates, so it
 * skips the pages that cannot refer to one that is left. */
static bool must_read(const struct sweep_file *file, const struct file_page *page)
{
    return file->round > 0 || (file->unnamed_pages > 0 && page->height > 0) ||
           (file->unnamed_chunks > 0 && page->tree == FILE_TREE_EXTENTS);
}

static void next_page(struct core *core, struct sweep_file *file)
{
    const struct file_page *page = &file->cursor.page;
    char text[PART_KEY_SIZE_MAX];
    while (page_cursor_next(&file->cursor)) {
        name(file, &page->page);
        if (!must_read(file, page))
            continue;
        struct toystore_request request = {
            .type = TOYSTORE_FETCH, .key = key_part(text, KEY_PAGES, &file->id, &page->page)};
        ask(core, &request, NULL, page_on_fetched, file->handle);
        return;
    }
    next_version(core, file);
}

static void next_version(struct core *core, struct sweep_file *file)
{
    if (file->unread.count == 0) {
        make_durable(core, file);
        return;
    }
    const struct version *version = file->unread.versions[--file->unread.count];
    struct file_pieces pieces;
    if (version->kind != TOYSTORE_INTERNAL || file_pieces_open(version->value, &pieces) != 0 ||
        !name_all(file, pieces.extents, pieces.patches.size)) {
        end(core, file, false); /* it may have a newer format */
        return;
    }
    page_cursor_start(&file->cursor, &file->arena, &pieces, WALK_BOTH_TREES);
    next_page(core, file);
}

/* `bytes` must last as long as `file`. */
static void read_record(struct core *core, struct sweep_file *file, struct slice bytes)
{
    struct record *record = &file->decoded;
    if (bytes.size > 0 && record_decode(&file->arena, bytes, record) != 0) {
        end(core, file, false);
        return;
    }
    file->verdict.absent = !record->has_register;
    file->verdict.op = record->reg.version.op;
    file->verdict.time_us = record->reg.version.time_us;
    record_visible(record, &file->unread);
    next_version(core, file);
}

/* ---- what everybody shows ---- */

static bool fits(struct core *core, struct sweep_file *file, node_id from, struct slice bytes)
{
    struct record record = {0};
    struct arena arena = {0};
    bool owner = view_owner(core, file->partition, from);
    bool plain =
        bytes.size == 0 || (record_decode(&arena, bytes, &record) == 0 && record.sloppy_count == 0);
    arena_free(&arena);
    if (!owner)
        return bytes.size == 0; /* what a former owner has, it gives up first */
    if (!plain || (file->shown && !slice_equal(blob_slice(file->record), bytes)))
        return false;
    if (!file->shown)
        file->record = blob_copy(bytes);
    return file->shown = true;
}

static bool same_layout(struct core *core, const struct sweep_file *file)
{
    struct view now = view_of(core, file->partition);
    return now.oldest == now.newest && now.newest == file->view.newest && !view_learning(core);
}

static bool fits_all(struct core *core, struct sweep_file *file, const struct rpc_answer *answers,
                     size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct replica_reply reply = {.status = TOYSTORE_UNAVAILABLE};
        if (answers[i].status == TOYSTORE_OK && !replica_reply_decode(answers[i].result, &reply))
            reply.status = TOYSTORE_INVALID;
        snapshot_clock_observe(core, reply.view.marks); /* chunks are deleted after the record */
        if (reply.status == TOYSTORE_STALE) /* the next pass knows */
            view_adopt(core, file->partition, &reply.view, answers[i].from, REPLICA_TIMEOUT_MS,
                       NULL, 0);
        bool unheard = reply.status != TOYSTORE_OK;
        if (unheard || !fits(core, file, answers[i].from, reply.record))
            return false;
    }
    return true;
}

static void answered(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                     size_t count)
{
    struct sweep_file *file = file_of(core, handle);
    if (!fits_all(core, file, answers, count) || !file->shown || !same_layout(core, file))
        end(core, file, false);
    else if (file->round == JUDGE_ROUNDS)
        read_record(core, file, blob_slice(file->record));
    else if (file->round > JUDGE_ROUNDS)
        end(core, file, true);
    else
        ask_round(core, file);
}

static void ask_round(struct core *core, struct sweep_file *file)
{
    file->round++;
    members_call(core, file->members, file->member_count, METHOD_GET,
                 RPC_PARAMS(get_request,
                            {.view = view_of(core, file->partition), .key = slice_str(file->key)}),
                 REPLICA_TIMEOUT_MS, answered, file->handle);
}

static struct sweep_file *file_new(struct core *core, size_t slot, struct sweep_piece *pieces,
                                   size_t count, sweep_judged_fn *done)
{
    struct sweep *sweep = &core->retire->sweep;
    struct sweep_file *file = base_alloc(sizeof *file);
    assert(!sweep->judges[slot] && count > 0);
    sweep->judges[slot] = file;
    qsort(pieces, count, sizeof *pieces, by_op);
    file->handle = slot;
    file->id = pieces->file;
    file->candidates = pieces;
    file->candidate_count = count;
    for (size_t i = 0; i < count; i++)
        *(pieces[i].page ? &file->unnamed_pages : &file->unnamed_chunks) += !pieces[i].is_named;
    file->done = done;
    key_part(file->key, KEY_FILES, &file->id, NULL);
    file->partition = view_partition_of(core, slice_str(file->key));
    file->view = view_of(core, file->partition);
    return file;
}

void retire_judge(struct core *core, size_t slot, struct sweep_piece *pieces, size_t count,
                  sweep_judged_fn *done)
{
    struct sweep_file *file = file_new(core, slot, pieces, count, done);
    file->members = view_everybody(core, &file->member_count);
    if (same_layout(core, file) && file->member_count > 0)
        ask_round(core, file);
    else
        end(core, file, false);
}

/* ---- what one replica shows ---- */

static void read_on_reply(struct core *core, uint64_t handle, uint64_t index,
                          const struct rpc_answer *answer)
{
    (void)index;
    struct sweep_file *file = file_of(core, handle);
    struct replica_reply reply = {.status = TOYSTORE_UNAVAILABLE};
    if (answer->status != TOYSTORE_OK || !replica_reply_decode(answer->result, &reply))
        reply.status = TOYSTORE_UNAVAILABLE;
    if (reply.status == TOYSTORE_STALE) /* the next pass knows */
        view_adopt(core, file->partition, &reply.view, answer->from, REPLICA_TIMEOUT_MS, NULL, 0);
    if (reply.status == TOYSTORE_OK)
        read_record(core, file, arena_copy(&file->arena, reply.record));
    else
        end(core, file, false);
}

void retire_read(struct core *core, size_t slot, struct sweep_piece *pieces, size_t count,
                 sweep_judged_fn *done)
{
    struct sweep_file *file = file_new(core, slot, pieces, count, done);
    node_id replicas[REPLICAS_MAX];
    if (layout_owners(view_newest(core), file->partition, replicas) == 0) {
        end(core, file, false);
        return;
    }
    rpc_call(core, view_owner(core, file->partition, core->id) ? core->id : replicas[0], METHOD_GET,
             RPC_PARAMS(get_request, {.view = file->view, .key = slice_str(file->key)}),
             REPLICA_TIMEOUT_MS, read_on_reply, file->handle, 0);
}
