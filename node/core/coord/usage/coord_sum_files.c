/* coord_sum_files: adds the sizes of files with a file record to a usage count. A file with several
 * hard links is counted once, in the first line that contains it. The records are requested in
 * index order, so that a replica reads them sequentially (repair/file_sizes_serve.c). */
#include "core/coord/usage/coord_sum.h"
#include "core/view/view.h"
#include "rules/annex.h"
#include "rules/listing.h"

#include <stdlib.h>

static int file_compare(const void *a, const void *b)
{
    const struct sum_file *one = a, *other = b;
    int order = compare_u64(one->cookie, other->cookie);
    order = order ? order : op_id_compare(&one->file, &other->file);
    order = order ? order : compare_u64(one->twin, other->twin); /* a further name counts fully */
    return order ? order : compare_u64(one->line, other->line);
}

static void remove_duplicates(struct sum_bucket *drawer)
{
    size_t kept = 0;
    if (drawer->count > 0) /* `files` may be NULL */
        qsort(drawer->files, drawer->count, sizeof *drawer->files, file_compare);
    for (size_t i = 0; i < drawer->count; i++)
        if (kept == 0 || !op_id_equal(&drawer->files[kept - 1].file, &drawer->files[i].file))
            drawer->files[kept++] = drawer->files[i];
    drawer->count = kept;
}

static size_t member_for_file(struct core *core, const struct coord_sum *sum,
                              const struct op_id *file)
{
    char text[PART_KEY_SIZE_MAX];
    uint32_t p = view_partition_of(core, slice_public(key_part(text, KEY_FILES, file, NULL)));
    size_t m = 0;
    while (m + 1 < sum->member_count &&
           (sum->members[m].partitions->data[p / 8] >> (p % 8) & 1) == 0)
        m++;
    return m;
}

static void distribute_bucket(struct core *core, struct coord_sum *sum)
{
    struct sum_bucket *drawer = &sum->drawers[sum->drawer++];
    remove_duplicates(drawer);
    for (size_t i = 0; i < drawer->count; i++) {
        struct sum_member *member =
            &sum->members[member_for_file(core, sum, &drawer->files[i].file)];
        member->files = sum_array_append(member->files, &member->file_count, &member->file_capacity,
                                         sizeof *member->files);
        member->files[member->file_count - 1] = drawer->files[i];
    }
    free(drawer->files);
    *drawer = (struct sum_bucket){0};
}

static void count_file(struct coord_sum *sum, uint32_t line, uint64_t bytes)
{
    sum->lines[line].files++;
    sum->lines[line].bytes += bytes;
}

/* An annex is in line 0 unless it shares the line of the visible copy, which therefore is first. */
static int twin_compare(const void *a, const void *b)
{
    const struct sum_twin *one = a, *other = b;
    int order = compare_u64(one->number, other->number);
    return order ? order : compare_u64(other->line, one->line);
}

static void count_twins(struct coord_sum *sum)
{
    if (sum->twin_count > 0)
        qsort(sum->twins, sum->twin_count, sizeof *sum->twins, twin_compare);
    for (size_t i = 0; i < sum->twin_count; i++)
        if (i == 0 || sum->twins[i].number != sum->twins[i - 1].number)
            count_file(sum, sum->twins[i].line, sum->twins[i].bytes);
}

static void request_sizes(struct core *core, struct coord_sum *sum);

static void sizes_on_reply(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct sum_call *question;
    struct stored_reply reply = {0};
    struct coord_sum *sum = sum_find_request(core, handle, index, SUM_FILES, &question);
    if (sum == NULL)
        return;
    if (answer->status != TOYSTORE_OK || !stored_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK || reply.sizes.count != question->to - question->at) {
        sum_handle_failure(core, sum, answer, reply.status, reply.layout_oldest,
                           reply.layout_newest);
        return;
    }
    struct cursor cursor = cursor_of(reply.sizes.items);
    uint64_t size;
    for (size_t i = question->at; i < question->to && wire_get_U64(&cursor, &size); i++) {
        if (size == UINT64_MAX)
            continue;
        const struct sum_file *file = &sum->members[question->member].files[i];
        uint64_t bytes = stored_blocks(size & ~STORED_IS_VERSIONED);
        if (file->twin != 0 && (size & STORED_IS_VERSIONED)) {
            sum->twins = sum_array_append(sum->twins, &sum->twin_count, &sum->twin_capacity,
                                          sizeof *sum->twins);
            sum->twins[sum->twin_count - 1] = (struct sum_twin){file->twin, bytes, file->line};
        } else {
            count_file(sum, file->line, bytes);
        }
    }
    sum_call_end(sum, question);
    request_sizes(core, sum);
}

static void send_request(struct core *core, struct coord_sum *sum, size_t index,
                         struct sum_call *question)
{
    struct sum_member *member = &sum->members[index];
    const struct view view = view_of(core, 0);
    struct buf files = {0};
    question->member = index;
    question->at = member->file_asked;
    question->to = min_size(member->file_count, question->at + SUM_FILES_MAX);
    member->file_asked = question->to;
    for (size_t i = question->at; i < question->to; i++)
        wire_put_OPID(&files, member->files[i].file);
    uint32_t count = (uint32_t)(question->to - question->at);
    rpc_call(core, member->id, METHOD_STORED,
             RPC_PARAMS(stored_request, {.layout_oldest = view.oldest,
                                         .layout_newest = view.newest,
                                         .files = {count, buf_slice(&files)}}),
             SUM_TIMEOUT_MS, sizes_on_reply, sum->op.handle, sum_index(sum, question));
    buf_free(&files);
}

static void request_sizes(struct core *core, struct coord_sum *sum)
{
    for (size_t m = 0; m < sum->member_count; m++)
        for (;;) {
            const struct sum_member *member = &sum->members[m];
            while (member->file_count - member->file_asked < SUM_FILES_MAX &&
                   sum->drawer < SUM_BUCKETS)
                distribute_bucket(core, sum);
            if (member->file_asked == member->file_count)
                break;
            struct sum_call *question = sum_call_new(sum);
            if (question == NULL)
                return;
            send_request(core, sum, m, question);
        }
    if (sum->open > 0)
        return;
    count_twins(sum);
    sum_move(core, sum, SUM_DONE);
}

void sum_files(struct core *core, struct operation *operation)
{
    request_sizes(core, sum_of(operation));
}
