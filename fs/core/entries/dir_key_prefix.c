/* dir_key_prefix: the key prefix of a directory's entries (see entries/dir_key_prefix.h). */
#include "fs/core/entries/dir_key_prefix.h"

#include <stdlib.h>

enum {
    PROTOCOL_WAIT_MS = 8000, /* wait for all members to support directory renames */
    PROTOCOL_POLL_MS = 10,
    PROTOCOL_RETRY_MS = 30000 /* after that wait has failed, do not wait again for this long */
};

struct slice dir_prefix_of(const struct seen *seen, struct slice key, struct file_key *scratch)
{
    struct dir_place place;
    if (key.size == 0) /* the root's entries have no prefix */
        return key;
    if ((seen->attributes.flags & TOYSTORE_FLAG_PREFIX) &&
        dir_place_decode(blob_slice(seen->value), &place))
        return place.prefix;
    if ((seen->attributes.flags & TOYSTORE_FLAG_APART) == 0)
        return key;
    dirs_key(scratch, &seen->file);
    return file_key_slice(scratch);
}

struct blob *dir_prefix_encode(struct slice prefix)
{
    struct buf value = {0};
    dir_place_encode(&value, &(struct dir_place){.prefix = prefix});
    return buf_take(&value);
}

bool dir_renames_supported(const struct fs *fs)
{
    return fs_allows(fs, PROTOCOL_MOVES);
}

struct protocol_wait {
    struct fs *fs;
    uint64_t until_ns;
    void (*done)(void *arg, bool supported);
    void *arg;
};

static void poll_protocol(void *arg)
{
    struct protocol_wait *protocol_wait = arg;
    struct fs *fs = protocol_wait->fs;
    uint64_t now_ns = fs_now_ns(fs);
    bool supported = dir_renames_supported(fs);
    if (!supported && now_ns < protocol_wait->until_ns) {
        fs_pause(fs, PROTOCOL_POLL_MS, poll_protocol, protocol_wait);
        return;
    }
    if (!supported)
        fs->moves_again_ns = now_ns + PROTOCOL_RETRY_MS * 1000000ull;
    protocol_wait->done(protocol_wait->arg, supported);
    free(protocol_wait);
}

void dir_renames_await_support(struct fs *fs, void (*done)(void *arg, bool supported), void *arg)
{
    uint64_t now_ns = fs_now_ns(fs);
    bool supported = dir_renames_supported(fs);
    if (supported || fs->moves_again_ns > now_ns) {
        done(arg, supported);
        return;
    }
    struct protocol_wait *protocol_wait = base_alloc(sizeof *protocol_wait);
    *protocol_wait = (struct protocol_wait){
        .fs = fs, .until_ns = now_ns + PROTOCOL_WAIT_MS * 1000000ull, .done = done, .arg = arg};
    poll_protocol(protocol_wait);
}
