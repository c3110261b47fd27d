/* file_id: see file_id.h. */
#include "fs/core/content/file_id.h"

#include "rules/snapshot_retention.h"

struct toystore_op file_id_successor(struct fs *fs, const struct toystore_op *old)
{
    struct toystore_op file = fs->face.op_new(fs->face.arg);
    file.sequence |= file_is_transient(old->sequence) ? FILE_TRANSIENT : 0;
    return file;
}

void content_make_transient(struct content *content)
{
    if (content->base.born || content->publication != NULL ||
        content->view.attributes.size > INLINE_SIZE_MAX ||
        file_is_transient(content->file.sequence))
        return;
    content->file.sequence |= FILE_TRANSIENT;
    content->base.file = content->base.image.attributes.file = content->file;
    content->view.attributes.file = content->file;
    content_notify(content, CONTENT_MOVED);
}
