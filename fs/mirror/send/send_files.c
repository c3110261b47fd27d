/* Sends the contents of files; see send_files.h. */
#include "mirror/send/send_files.h"

#include "mirror/format/needs.h"
#include "mirror/ranges.h"
#include "mirror/window.h"
#include "vfs/vfs_fingerprint.h"

#include <stdlib.h>

struct transfer {
    struct link *link;
    uint64_t shown;      /* the offset in the file that the progress bar has reached */
    struct message kept; /* a KEEP that the next range may extend; b is 0 if there is none */
};

static void show_progress(struct transfer *transfer, uint64_t offset)
{
    run_progress.done_bytes += offset - transfer->shown;
    transfer->shown = offset;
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
        show_progress(transfer, offset + size);
        return true;
    }
    for (uint64_t at = 0; at < size; at += STREAM_FRAME_BYTES_MAX) {
        struct slice part = slice_of(bytes + at, min_u64(size - at, STREAM_FRAME_BYTES_MAX));
        link_send(transfer->link, (struct message){MESSAGE_DATA, offset + at, 0, part});
        show_progress(transfer, offset + at + part.size);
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
    show_progress(&transfer, new.scanned->tree.entries[new.entry].attr.size);
}

void send_files(struct link *link, struct scanned_tree *old, struct scanned_tree *new,
                const struct diff *diff)
{
    struct needs needs;
    struct entry_list bases = {0};
    if (!needs_decode(link_expect(link, MESSAGE_NEEDS).bytes, &new->tree, &needs))
        link_stop_malformed(link);
    run_progress = (struct progress){.verb = "sent"};
    for (size_t i = 0; i < needs.entries.count; i++) {
        uint32_t entry = needs.entries.items[i];
        run_progress.total_bytes += new->tree.entries[entry].attr.size - needs.offsets[i];
        if (diff->bases[entry] != TREE_NONE)
            entry_list_add(&bases, diff->bases[entry]);
    }
    struct inspector new_files = {.scanned = new, .entries = &needs.entries};
    struct inspector old_files = {.scanned = old, .entries = &bases};
    for (size_t i = 0; i < needs.entries.count; i++) {
        uint32_t entry = needs.entries.items[i], basis = diff->bases[entry];
        send_file(
            link, (struct opened){new, entry, inspector_next(&new_files)},
            (struct opened){old, basis, basis == TREE_NONE ? NULL : inspector_next(&old_files)},
            needs.offsets[i]);
    }
    inspector_end(&new_files);
    inspector_end(&old_files);
    progress_end(&run_progress);
    free(bases.items);
    needs_free(&needs);
}
