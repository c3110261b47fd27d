/* A queue of deferred bucket members in the temporary file; see deferred_bucket_members.h. */
#include "backup/restore/deferred_bucket_members.h"

#include "client/spill_file.h"
#include "tree/paths.h"

/* The header of a queued member. The bucket's path with its NUL, and the contents follow. */
struct header {
    uint32_t kind; /* enum bucket_member_kind; BUCKET_MEMBER_UNKNOWN once dropped */
    uint32_t path_size;
    uint64_t contents_size;
};

void bucket_backlog_add(struct bucket_backlog *backlog, const struct bucket_member *member)
{
    struct buf contents = {0};
    bucket_member_encode(member, &contents);
    struct header header = {member->kind, (uint32_t)strlen(member->path) + 1, contents.size};
    scratch_append(spill_space(), &backlog->bytes, &header, sizeof header);
    scratch_append(spill_space(), &backlog->bytes, member->path, header.path_size);
    scratch_append(spill_space(), &backlog->bytes, buf_slice(&contents).data, contents.size);
    buf_free(&contents);
}

bool bucket_backlog_next(const struct bucket_backlog *backlog, const char *top,
                         struct backlog_cursor *at)
{
    struct scratch *space = spill_space();
    struct buf bytes = {0};
    bool is_found = false;
    bucket_member_free(&at->member);
    while (!is_found && at->next < backlog->bytes.size && space->error == 0) {
        struct header header;
        at->position = at->next;
        scratch_read(space, &backlog->bytes, at->position, &header, sizeof header);
        uint64_t path_at = at->position + sizeof header, contents_at = path_at + header.path_size;
        at->next = contents_at + header.contents_size;
        scratch_read_buf(space, &backlog->bytes, path_at, header.path_size, &bytes);
        if (space->error < 0 || header.kind == BUCKET_MEMBER_UNKNOWN ||
            !path_is_within((const char *)bytes.blob->data, top))
            continue;
        scratch_read_buf(space, &backlog->bytes, contents_at, header.contents_size, &bytes);
        is_found = space->error == 0;
        if (is_found)
            bucket_member_decode_own(header.kind, buf_slice(&bytes), &at->member);
    }
    buf_free(&bytes);
    return is_found;
}

void bucket_backlog_drop(struct bucket_backlog *backlog, const struct backlog_cursor *at)
{
    uint32_t kind = BUCKET_MEMBER_UNKNOWN;
    scratch_write(spill_space(), &backlog->bytes, at->position, &kind, sizeof kind);
}

void bucket_backlog_free(struct bucket_backlog *backlog)
{
    scratch_array_free(spill_space(), &backlog->bytes);
}
