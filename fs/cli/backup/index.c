/* stamps: enters from backup.c; leaves to a file of this machine.
 *
 * The file: a line that says what it is, the directory, then for each name its path and its stamp,
 * all closed by a NUL. */
#include "cli/backup/index.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define HEAD "toystore backup index 1"

struct stamp stamp_of(const struct stat *attr)
{
    return (struct stamp){
        .inode = attr->st_ino,
        .size = S_ISDIR(attr->st_mode) ? 0 : (uint64_t)attr->st_size,
        .links = S_ISDIR(attr->st_mode) ? 0 : attr->st_nlink,
        .changed_ns = attr->st_ctim.tv_sec * (int64_t)1000000000 + attr->st_ctim.tv_nsec,
        .modified_ns = attr->st_mtim.tv_sec * (int64_t)1000000000 + attr->st_mtim.tv_nsec,
        .mode = attr->st_mode};
}

bool stamp_equal(const struct stamp *a, const struct stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->links == b->links &&
           a->changed_ns == b->changed_ns && a->modified_ns == b->modified_ns && a->mode == b->mode;
}

const struct stamp *stamps_get(const struct stamps *stamps, const char *path)
{
    return map_get(&stamps->of, slice_str(path));
}

void stamps_put(struct stamps *stamps, const char *path, struct stamp stamp)
{
    struct stamp *known = map_get(&stamps->of, slice_str(path));
    if (known)
        *known = stamp;
    else
        map_put(&stamps->of, slice_str(path), base_copy(&stamp, sizeof stamp));
}

void stamps_free(struct stamps *stamps)
{
    MAP_EACH(entry, &stamps->of)
    free(entry->value);
    map_free(&stamps->of);
}

/* ---- the file ---- */

static bool next_text(FILE *file, char **text, size_t *room)
{
    return getdelim(text, room, '\0', file) > 0;
}

static int read_entries(FILE *file, struct stamps *ret)
{
    char *path = NULL, *line = NULL;
    size_t path_room = 0, line_room = 0;
    int status = 0;
    while (status == 0 && next_text(file, &path, &path_room)) {
        unsigned long long inode, size, links;
        long long changed_ns, modified_ns;
        unsigned mode;
        if (!next_text(file, &line, &line_room) ||
            sscanf(line, "%llu %llu %llu %lld %lld %o", &inode, &size, &links, &changed_ns,
                   &modified_ns, &mode) != 6)
            status = -EINVAL;
        else
            stamps_put(ret, path,
                       (struct stamp){inode, size, links, changed_ns, modified_ns, mode});
    }
    free(path);
    free(line);
    return status;
}

int stamps_read(const char *file, const char *directory, struct stamps *ret, char *error,
                size_t error_size)
{
    char *head = NULL, *of = NULL;
    size_t head_room = 0, of_room = 0;
    int status = 0;
    FILE *in = fopen(file, "re");
    *ret = (struct stamps){0};
    if (in == NULL && errno == ENOENT)
        return 0;
    if (in == NULL) {
        status = -errno;
        snprintf(error, error_size, "%s", strerror(-status));
        return status;
    }
    if (!next_text(in, &head, &head_room) || strcmp(head, HEAD) != 0 ||
        !next_text(in, &of, &of_room)) {
        status = -EINVAL;
        snprintf(error, error_size, "is no index of backups");
    } else if (strcmp(of, directory) != 0) {
        status = -EINVAL;
        snprintf(error, error_size, "is the index of backups of /%s", of);
    } else if ((status = read_entries(in, ret)) < 0) {
        snprintf(error, error_size, "is damaged: remove it, and the next backup has all files");
    }
    fclose(in);
    free(head);
    free(of);
    return status;
}

static void write_entries(FILE *file, const struct stamps *stamps)
{
    MAP_EACH(entry, &stamps->of)
    {
        const struct stamp *stamp = entry->value;
        fwrite(entry->key, 1, entry->key_size, file);
        fprintf(file, "%c%llu %llu %llu %lld %lld %o%c", 0, (unsigned long long)stamp->inode,
                (unsigned long long)stamp->size, (unsigned long long)stamp->links,
                (long long)stamp->changed_ns, (long long)stamp->modified_ns, stamp->mode, 0);
    }
}

int stamps_write(const char *file, const char *directory, const struct stamps *stamps)
{
    char *beside;
    if (asprintf(&beside, "%s.new", file) < 0)
        return -ENOMEM;
    int fd = open(beside, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    FILE *out = fd >= 0 ? fdopen(fd, "w") : NULL;
    int status = out ? 0 : -errno;
    if (out) {
        fprintf(out, "%s%c%s%c", HEAD, 0, directory, 0);
        write_entries(out, stamps);
        if (fflush(out) != 0 || fsync(fd) != 0)
            status = -errno;
        fclose(out);
    }
    if (status == 0 && rename(beside, file) != 0)
        status = -errno;
    if (status < 0)
        unlink(beside);
    free(beside);
    return status;
}

/* ---- what is gone ---- */

static int last_first(const void *left, const void *right)
{
    return strcmp(*(char *const *)right, *(char *const *)left);
}

void stamps_gone(const struct stamps *before, const struct stamps *now, struct buf *ret)
{
    char **paths = base_alloc((before->of.count + 1) * sizeof *paths);
    size_t count = 0;
    MAP_EACH(entry, &before->of)
    {
        const struct stamp *was = entry->value, *is = map_get(&now->of, map_key(entry));
        if (is == NULL || S_ISDIR(is->mode) != S_ISDIR(was->mode))
            paths[count++] = base_string(map_key(entry));
    }
    if (count > 0)
        qsort(paths, count, sizeof *paths, last_first);
    for (size_t i = 0; i < count; i++) {
        buf_append(ret, paths[i], strlen(paths[i]) + 1);
        free(paths[i]);
    }
    free(paths);
}
