/* coord_sum_walk: reads a tree level by level, with many directories in each request
 * (repair/sum_serve.c). Each prefix is read once, so a directory that is renamed during the count
 * is not counted twice. */
#include "core/coord/usage/coord_sum.h"
#include "core/view/view.h"
#include "rules/annex.h"

#include <stdlib.h>

/* ---- results ---- */

/* Returns false if the count has seen the prefix before. */
static bool visit(struct coord_sum *sum, struct slice prefix)
{
    struct hash128 hash = hash128(prefix);
    struct slice hash_key = slice_of(hash.bytes, sizeof hash.bytes);
    if (map_get(&sum->visited, hash_key) != NULL)
        return false;
    map_put(&sum->visited, hash_key, sum);
    return true;
}

static void place_add(struct coord_sum *sum, struct slice prefix, uint32_t line, bool is_annex)
{
    sum->places =
        sum_array_append(sum->places, &sum->place_count, &sum->place_capacity, sizeof *sum->places);
    sum->places[sum->place_count - 1] =
        (struct sum_place){arena_copy(&sum->arena, prefix), line, is_annex};
}

static void annexes_add(struct coord_sum *sum, struct slice owner, uint32_t line)
{
    for (enum annex_kind kind = ANNEX_VERSIONS; kind <= ANNEX_UPLOADS; kind++) {
        struct buf prefix = {0};
        annex_prefix(&prefix, owner, kind);
        if (visit(sum, buf_slice(&prefix)))
            place_add(sum, buf_slice(&prefix), line, true);
        buf_free(&prefix);
    }
}

void sum_directory_add(struct coord_sum *sum, struct slice prefix, uint32_t line, struct slice name)
{
    if (!visit(sum, prefix))
        return;
    /* The annex of a directory below the top level is inside that of its bucket. */
    bool has_annexes =
        line == 0 && prefix.size > 0 && (sum->line_count == 0 || blob_slice(sum->key).size == 0);
    if (line == 0) { /* the root of the count, or one of its subdirectories */
        sum->lines =
            sum_array_append(sum->lines, &sum->line_count, &sum->line_capacity, sizeof *sum->lines);
        line = (uint32_t)(sum->line_count - 1);
        sum->lines[line].name = arena_copy(&sum->arena, name);
    } else {
        sum->lines[line].directories++;
    }
    place_add(sum, prefix, line, false);
    if (has_annexes)
        annexes_add(sum, prefix, line);
}

void sum_record_add(struct coord_sum *sum, const struct op_id *file, uint32_t line, uint64_t twin)
{
    char text[OP_TEXT_SIZE + 1];
    op_text(text, file);
    uint64_t cookie = key_cookie(slice_str(text));
    struct sum_bucket *drawer = &sum->drawers[cookie / ((UINT64_MAX >> 1) / SUM_BUCKETS + 1)];
    drawer->files =
        sum_array_append(drawer->files, &drawer->count, &drawer->capacity, sizeof *drawer->files);
    drawer->files[drawer->count - 1] = (struct sum_file){*file, cookie, line, twin};
    sum->record_count++;
}

static bool add_directories(struct coord_sum *sum, const struct sum_place *place,
                            const struct wire_list *list)
{
    struct cursor cursor = cursor_of(list->items);
    struct slice parent_prefix = place->prefix;
    uint32_t line = place->line;
    for (uint32_t i = 0; i < list->count; i++) {
        struct sum_directory directory;
        if (!sum_directory_read(&cursor, &directory))
            return false;
        if (directory.flags & (TOYSTORE_FLAG_MOVING | TOYSTORE_FLAG_PREFIX)) {
            sum_lookup_add(sum, parent_prefix, directory.name, line);
            continue;
        }
        struct buf key = {0}, prefix = {0};
        key_join(&key, parent_prefix, directory.name);
        key_entries(&prefix, buf_slice(&key), directory.flags, &directory.file, slice_of(NULL, 0));
        if (!place->is_annex)
            sum_directory_add(sum, buf_slice(&prefix), line, directory.name);
        else if (visit(sum, buf_slice(&prefix)))
            place_add(sum, buf_slice(&prefix), line, true);
        /* A restore or a mirror can put a bucket below the top level. */
        if (directory.flags & FLAG_VERSIONED)
            annexes_add(sum, buf_slice(&prefix), line ? line : (uint32_t)(sum->line_count - 1));
        buf_free(&key);
        buf_free(&prefix);
    }
    return true;
}

static bool add_item(struct coord_sum *sum, const struct sum_call *question,
                     const struct sum_item *item)
{
    if (item->at >= question->to - question->at)
        return false;
    struct sum_place place = sum->places[question->at + item->at];
    sum->lines[place.line].files += item->files;
    sum->lines[place.line].bytes += item->bytes;
    struct cursor cursor = cursor_of(item->records.items);
    uint64_t twin = 0;
    for (uint32_t i = 0; i < item->records.count; i++) {
        static const uint8_t no_session[SESSION_SIZE];
        struct op_id file;
        if (!wire_get_OPID(&cursor, &file))
            return false;
        bool is_twin_number = memcmp(file.session.bytes, no_session, SESSION_SIZE) == 0;
        if (!is_twin_number)
            sum_record_add(sum, &file, place.line, twin);
        twin = is_twin_number ? file.sequence : 0;
    }
    return add_directories(sum, &place, &item->directories);
}

static bool add_reply(struct coord_sum *sum, struct sum_call *question,
                      const struct sum_reply *reply)
{
    struct cursor cursor = cursor_of(reply->items.items);
    for (uint32_t i = 0; i < reply->items.count; i++) {
        struct sum_item item;
        if (!sum_item_read(&cursor, &item) || !add_item(sum, question, &item))
            return false;
    }
    bool made_progress = reply->done > 0 || reply->after > 0;
    if (!made_progress || reply->done > question->to - question->at)
        return false;
    question->at += reply->done;
    question->after = reply->after;
    blob_unref(&question->after_name);
    question->after_name = reply->after_name.size ? blob_copy(reply->after_name) : NULL;
    return true;
}

/* ---- requests ---- */

static void send_request(struct core *core, struct coord_sum *sum, struct sum_call *question);

static void walk_on_reply(struct core *core, uint64_t handle, uint64_t index,
                          const struct rpc_answer *answer)
{
    struct sum_call *question;
    struct sum_reply reply = {0};
    struct coord_sum *sum = sum_find_request(core, handle, index, SUM_WALK, &question);
    if (sum == NULL)
        return;
    if (answer->status != TOYSTORE_OK || !sum_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK || !add_reply(sum, question, &reply)) {
        sum_handle_failure(core, sum, answer, reply.status, reply.layout_oldest,
                           reply.layout_newest);
        return;
    }
    if (question->at < question->to)
        send_request(core, sum, question);
    else
        sum_call_end(sum, question);
    sum_walk_continue(core, sum);
}

static void send_request(struct core *core, struct coord_sum *sum, struct sum_call *question)
{
    const struct sum_member *member = &sum->members[question->member];
    const struct view view = view_of(core, 0);
    struct buf prefixes = {0};
    for (size_t i = question->at; i < question->to; i++)
        wire_put_BYTES(&prefixes, sum->places[i].prefix);
    struct sum_request ask = {
        .layout_oldest = view.oldest,
        .layout_newest = view.newest,
        .partitions = blob_slice(member->partitions),
        .prefixes = {(uint32_t)(question->to - question->at), buf_slice(&prefixes)},
        .after = question->after};
    if (question->after_name)
        ask.after_name = blob_slice(question->after_name);
    rpc_call(core, member->id, METHOD_SUM, rpc_pack_sum_request(&ask), SUM_TIMEOUT_MS,
             walk_on_reply, sum->op.handle, sum_index(sum, question));
    buf_free(&prefixes);
}

/* Returns the end of the range of queued directories that fits into one request. */
static size_t batch_end(const struct coord_sum *sum)
{
    size_t end = sum->place_asked, bytes = 0;
    while (end < sum->place_count && end - sum->place_asked < SUM_PREFIXES_MAX &&
           bytes < SUM_PREFIX_BYTES_MAX)
        bytes += sum->places[end++].prefix.size;
    return end;
}

void sum_walk_continue(struct core *core, struct coord_sum *sum)
{
    if (sum->place_count > SUM_DIRECTORIES_MAX || sum->record_count > SUM_RECORDS_MAX) {
        sum_fail(core, sum, TOYSTORE_TOO_LARGE,
                 "more directories or files than one count may find");
        return;
    }
    /* While requests are pending, send only full batches: a small one costs as much. */
    while (sum->place_asked < sum->place_count &&
           (sum->open == 0 || (sum->place_count - sum->place_asked >= SUM_PREFIXES_MAX &&
                               sum->open + sum->member_count <= sum->question_count))) {
        size_t end = batch_end(sum);
        for (size_t m = 0; m < sum->member_count; m++) {
            struct sum_call *question = sum_call_new(sum);
            question->member = m;
            question->at = sum->place_asked;
            question->to = end;
            send_request(core, sum, question);
        }
        sum->place_asked = end;
    }
    sum_lookups_continue(core, sum);
    if (sum->open == 0 && sum->looks_open == 0)
        sum_move(core, sum, SUM_FILES);
}

void sum_walk(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    sum_directory_add(sum, blob_slice(sum->key), 0, slice_of(NULL, 0));
    sum_walk_continue(core, sum);
}
