/* directory_usage_files: counts the files that have a file record. They are sorted by the position
 * of that record in the listing index, so a replica reads them sequentially
 * (repair/file_sizes_serve.c). A file with several names counts once, in the first line that has
 * it. */
#include "core/coord/usage/directory_usage_totals.h"

#include "base/byte_order.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/listing.h"

enum { FILES_MAX = 4096 /* in one request */ };

/* The key of a file in its sorter. The value is its twin number, or empty. */
struct file_order {
    uint8_t cookie[8], session[SESSION_SIZE], sequence[8];
    /* 1 if the name has a twin number (rules/hidden_bucket_dirs.h). A name without one sorts first,
     * so that the file counts fully. */
    uint8_t has_twin;
    uint8_t line[4];
};

struct twin_order {
    uint8_t number[8];
    /* Result line, inverted so that the visible copy's line wins over an annex's line 0. */
    uint8_t line[4];
};

void census_add_file(struct census *census, struct sum_file file)
{
    char text[OP_TEXT_SIZE + 1];
    struct file_order order = {.has_twin = file.twin != 0};
    op_text(text, &file.file);
    sorter_key_of_u64(order.cookie, key_cookie(slice_str(text)));
    memcpy(order.session, file.file.session.bytes, SESSION_SIZE);
    sorter_key_of_u64(order.sequence, file.file.sequence);
    store_be(order.line, file.line, sizeof order.line);
    SORTER_ADD(&census->files, BYTES_OF(order),
               slice_of(&file.twin, order.has_twin ? sizeof file.twin : 0));
}

bool census_next_files(struct census *census)
{
    struct buf files = {0};
    struct sorter_record record;
    while (files.size < FILES_MAX * sizeof(struct sum_file) &&
           sorter_next(&census->files, &record)) {
        struct file_order order;
        sorter_value_take(record.key, &order, sizeof order);
        struct sum_file file = {.file.sequence = sorter_key_to_u64(order.sequence),
                                .line = (uint32_t)load_be(order.line, sizeof order.line)};
        memcpy(file.file.session.bytes, order.session, SESSION_SIZE);
        if (order.has_twin)
            sorter_value_take(record.value, &file.twin, sizeof file.twin);
        if (!op_id_equal(&file.file, &census->last_file))
            buf_append(&files, &file, sizeof file);
        census->last_file = file.file;
    }
    if (files.size == 0)
        return false;
    census_add_task(census, TASK_FILES, buf_take(&files), NULL);
    return true;
}

bool census_take_files(struct census *census, struct sum_task *task)
{
    struct stored_reply reply;
    if (!stored_reply_decode(blob_slice(task->reply), &reply) || reply.sizes.count == 0 ||
        reply.sizes.count > sum_task_count(task) - task->done)
        return false;
    struct cursor cursor = cursor_of(reply.sizes.items);
    for (uint32_t i = 0; i < reply.sizes.count; i++) {
        struct sum_file file = sum_task_file(task, task->done++);
        uint64_t size;
        if (!wire_get_U64(&cursor, &size))
            return false;
        if (size == UINT64_MAX)
            continue;
        uint64_t bytes = stored_blocks(size & ~STORED_IS_VERSIONED);
        if (file.twin != 0 && (size & STORED_IS_VERSIONED)) {
            struct twin_order order;
            sorter_key_of_u64(order.number, file.twin);
            store_be(order.line, ~file.line, sizeof order.line);
            SORTER_ADD(&census->twins, BYTES_OF(order), BYTES_OF(bytes));
        } else {
            census_count(census, file.line, (struct sum_amount){bytes, 1, 0});
        }
    }
    return true;
}

void census_count_twins(struct census *census)
{
    struct sorter_record record;
    uint64_t last = 0;
    sorter_seal(&census->twins);
    while (sorter_next(&census->twins, &record)) {
        struct twin_order order;
        struct sum_amount amount = {.files = 1};
        sorter_value_take(record.key, &order, sizeof order);
        sorter_value_take(record.value, &amount.bytes, sizeof amount.bytes);
        if (sorter_key_to_u64(order.number) != last)
            census_count(census, ~(uint32_t)load_be(order.line, sizeof order.line), amount);
        last = sorter_key_to_u64(order.number);
    }
    sorter_clear(&census->twins);
}
