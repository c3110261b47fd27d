/* Sends the contents of files; see send_files.h. */
#include "mirror/send/send_files.h"

#include "mirror/format/needed_files.h"
#include "client/scan/file_prefetch.h"
#include "vfs/vfs_content_fingerprint.h"

struct transfer {
    struct link *link;
    uint64_t shown; /* the offset in the file that the progress bar has reached */
    /* Unsent KEEP message that the next range may extend; kept.b is 0 if none. */
    struct message kept;
};

/* Counts `size` bytes at `offset` as sent. The bytes before them that were not sent are holes, or
 * the receiver has them. */
static void show_progress(struct transfer *transfer, uint64_t offset, uint64_t size)
{
    progress_skip(&run_progress, offset - transfer->shown);
    run_progress.done_bytes += size;
    transfer->shown = offset + size;
    progress_update(&run_progress);
}

static void send_kept(struct transfer *transfer)
{
    if (transfer->kept.b > 0)
        link_send(transfer->link, transfer->kept);
    transfer->kept.b = 0;
}

static bool send_range(void *arg, uint64_t offset, uint64_t size, const uint8_t *bytes)
{
    struct transfer *transfer = arg;
    if (bytes != NULL || transfer->kept.a + transfer->kept.b != offset)
        send_kept(transfer);
    if (bytes == NULL) {
        transfer->kept.a = offset - transfer->kept.b;
        transfer->kept.b += size;
        show_progress(transfer, offset + size, 0);
        return true;
    }
    for (uint64_t at = 0; at < size; at += STREAM_FRAME_BYTES_MAX) {
        struct slice part = slice_of(bytes + at, min_u64(size - at, STREAM_FRAME_BYTES_MAX));
        link_send(transfer->link, (struct message){MESSAGE_DATA, offset + at, 0, part});
        show_progress(transfer, offset + at, part.size);
    }
    return true;
}

static void send_file(struct link *link, struct opened new, struct opened old, uint64_t offset)
{
    struct transfer transfer = {.link = link, .shown = offset, .kept.type = MESSAGE_KEEP};
    ranges_walk(new, old, offset, send_range, &transfer);
    send_kept(&transfer);
    link_send(link, (struct message){.type = MESSAGE_FILE_END,
                                     .a = new.entry,
                                     .b = vfs_origin(new.reply->file)});
    run_progress.files++;
    show_progress(&transfer, tree_get(&new.scanned->tree, new.entry).attr.size, 0);
}

void send_files(struct link *link, struct scanned_tree *old, struct scanned_tree *new,
                const struct diff *diff)
{
    struct needs needs;
    struct entry_list bases = entry_list_new(spill_space());
    link_expect(link, MESSAGE_NEEDS);
    struct scratch_buf bytes = link_take_bytes(link);
    if (!needs_decode(&bytes, &new->tree, &needs))
        link_stop_malformed(link);
    scratch_buf_free(&bytes);
    run_progress = (struct progress){.verb = "sent"};
    for (size_t i = 0; i < entry_list_count(&needs.entries); i++) {
        uint32_t entry = entry_list_at(&needs.entries, i);
        run_progress.total_bytes +=
            tree_get(&new->tree, entry).attr.size - needs_offset_at(&needs, i);
        if (entry_map_has(&diff->bases, entry))
            entry_list_add(&bases, entry_map_get(&diff->bases, entry));
    }
    struct inspector new_files = {.scanned = new, .entries = &needs.entries};
    struct inspector old_files = {.scanned = old, .entries = &bases};
    for (size_t i = 0; inspector_has_more(&new_files); i++) {
        struct opened file = inspector_next(&new_files), basis = {old, TREE_NONE, NULL};
        if (entry_map_has(&diff->bases, file.entry))
            basis = inspector_next(&old_files);
        send_file(link, file, basis, needs_offset_at(&needs, i));
    }
    inspector_end(&new_files);
    inspector_end(&old_files);
    progress_end(&run_progress);
    entry_list_free(&bases);
    needs_free(&needs);
}
