/* startup_state_file: see startup_state_file.h. */
#include "io/recovery/startup_state_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "io/store/rocks.h"
#include "io/store/stores.h"
#include "wire/cursor.h"
#include "wire/pack.h"

enum { START_FORMAT = 1, START_SIZE_MAX = 64 << 20 };

/* ---- reading ---- */

static struct blob *read_file(const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    struct blob *bytes = NULL;
    if (fstat(fd, &st) == 0 && st.st_size > 0 && st.st_size < START_SIZE_MAX) {
        bytes = blob_new((size_t)st.st_size);
        if (read(fd, bytes->data, bytes->size) != (ssize_t)bytes->size)
            blob_unref(&bytes);
    }
    close(fd);
    return bytes;
}

/* Verifies and decodes the header. A file has a checksum of the rest, a format, a serial number,
 * and the key-value pairs. */
static bool decode_head(struct slice bytes, struct cursor *ret_pairs, uint64_t *ret_serial)
{
    struct hash128 sum;
    uint64_t format;
    if (bytes.size < sizeof sum.bytes)
        return false;
    struct slice rest = slice_of(bytes.data + sizeof sum.bytes, bytes.size - sizeof sum.bytes);
    sum = hash128(rest);
    *ret_pairs = cursor_of(rest);
    return memcmp(sum.bytes, bytes.data, sizeof sum.bytes) == 0 && cursor_u64(ret_pairs, &format) &&
           format == START_FORMAT && cursor_u64(ret_pairs, ret_serial);
}

static void read_newest(struct start_file *start)
{
    for (int i = 0; i < 2; i++) {
        char path[PATH_MAX];
        struct cursor cursor;
        uint64_t serial;
        snprintf(path, sizeof path, "%s/START.%d", start->directory, i);
        struct blob *bytes = read_file(path);
        if (bytes != NULL && decode_head(blob_slice(bytes), &cursor, &serial) &&
            serial > start->serial) {
            blob_unref(&start->read);
            start->read = blob_ref(bytes);
            start->serial = serial;
        }
        blob_unref(&bytes);
    }
}

static void decode_pairs(struct start_file *start)
{
    struct cursor cursor;
    uint64_t serial;
    uint32_t count;
    if (start->read == NULL || !decode_head(blob_slice(start->read), &cursor, &serial) ||
        !cursor_array(&cursor, &count))
        return;
    start->pairs = base_alloc((count / 2 + 1) * sizeof *start->pairs);
    for (uint32_t i = 0; i < count / 2; i++) {
        struct scan_pair *pair = &start->pairs[start->pair_count];
        if (!cursor_bytes(&cursor, &pair->key) || !cursor_bytes(&cursor, &pair->value))
            return;
        start->pair_count++;
    }
}

/* ---- tracking the store ---- */

static void track_pair(struct start_file *start, struct slice key, struct blob *value)
{
    struct blob *old = map_get(&start->now, key);
    if (old != NULL && value != NULL && slice_equal(blob_slice(old), blob_slice(value))) {
        blob_unref(&value);
        return;
    }
    if (value != NULL)
        map_put(&start->now, key, value);
    else
        map_remove(&start->now, key);
    start->dirty = start->dirty || old != NULL || value != NULL;
    blob_unref(&old);
}

static bool add_stored(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    if (core_start_keeps(slice_from(key)))
        track_pair(arg, slice_from(key), blob_copy(slice_from(value)));
    return true;
}

void start_file_open(struct start_file *start, struct toystore_store *store, const char *directory)
{
    *start = (struct start_file){0};
    if (store == NULL || directory == NULL || store->ops->repair == NULL)
        return; /* such a store cannot lose part of its data */
    start->directory = directory;
    read_newest(start);
    decode_pairs(start);
    for (const char *const *prefix = core_start_prefixes; *prefix != NULL; prefix++) {
        struct blob *end = blob_copy(slice_str(*prefix));
        end->data[end->size - 1]++;
        store->ops->scan(store, TOYSTORE_META, bytes_of(slice_str(*prefix)),
                         bytes_of(blob_slice(end)), add_stored, start);
        blob_unref(&end);
    }
    start->dirty = false;
}

void start_file_note(struct start_file *start, const struct toystore_write *write)
{
    if (start->directory == NULL || write->space != TOYSTORE_META ||
        !core_start_keeps(slice_from(write->key)))
        return;
    track_pair(start, slice_from(write->key),
               write->remove ? NULL : blob_copy(slice_from(write->value)));
}

/* ---- writing ---- */

struct blob *start_file_take(struct start_file *start)
{
    if (start->directory == NULL || !start->dirty)
        return NULL;
    struct buf rest = {0}, whole = {0};
    pack_u64(&rest, START_FORMAT);
    pack_u64(&rest, ++start->serial);
    pack_array(&rest, (uint32_t)(2 * start->now.count));
    MAP_EACH(entry, &start->now)
    {
        pack_bytes(&rest, map_key(entry));
        pack_bytes(&rest, blob_slice(entry->value));
    }
    struct hash128 sum = hash128(buf_slice(&rest));
    buf_append(&whole, sum.bytes, sizeof sum.bytes);
    buf_append(&whole, rest.blob->data, rest.size);
    buf_free(&rest);
    start->dirty = false;
    return buf_take(&whole);
}

static int fsync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = fd < 0 || fsync(fd) < 0 ? -errno : 0;
    if (fd >= 0)
        close(fd);
    return status;
}

/* Writes `bytes` durably to START.0 or START.1, whichever the serial number selects, and then
 * removes the marker of a finished repair. The other start file stays intact during the write. */
int start_file_write(const struct start_file *start, const struct blob *bytes)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/START.%d", start->directory, (int)(start->serial % 2));
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    int status = 0;
    ssize_t written = write(fd, bytes->data, bytes->size);
    if (written != (ssize_t)bytes->size)
        status = written < 0 ? -errno : -ENOSPC;
    if (status == 0 && fsync(fd) < 0)
        status = -errno;
    close(fd);
    if (status == 0)
        status = fsync_directory(start->directory);
    snprintf(path, sizeof path, "%s/" ROCKS_REPAIRED, start->directory);
    if (status == 0)
        unlink(path); /* the node has recorded the repair by now */
    snprintf(path, sizeof path, "%s/" ROCKS_LOSSLESS, start->directory);
    if (status == 0)
        unlink(path);
    return status;
}

void start_file_free(struct start_file *start)
{
    MAP_VALUES (struct blob, value, &start->now)
        blob_unref(&value);
    map_free(&start->now);
    free(start->pairs);
    blob_unref(&start->read);
    *start = (struct start_file){0};
}
