/* Reads a directory's sorted names from the index or from a scan; see directory_listing.h. */
#include "s3/bucket/directory_listing_priv.h"

#include "rules/hidden_bucket_dirs.h"
#include "s3/object/object.h"

static uint64_t scanned_entries;

uint64_t s3_directory_scanned_entries(void)
{
    return scanned_entries;
}

void s3_directory_count_scanned(size_t entries)
{
    scanned_entries += entries;
}

const char *s3_directory_text(const struct s3_directory *directory, struct arena *arena,
                              const char *name, mode_t mode)
{
    size_t size = strlen(name);
    char *text = memcpy(arena_alloc(arena, size + sizeof "/"), name, size + 1);
    if (directory->kind == S3_DIRECTORY_LISTS && S_ISREG(mode)) {
        annex_list_name_decode(text);
        if (strcmp(text, name) == 0) /* only a subdirectory has a name that is not encoded */
            return NULL;
    }
    if (strncmp(text, directory->start, strlen(directory->start)) != 0 || !s3_name_is_visible(text))
        return NULL;
    if (directory->kind == S3_DIRECTORY_BUCKETS)
        return S_ISDIR(mode) ? text : NULL;
    if (S_ISDIR(mode))
        memcpy(text + size, "/", sizeof "/");
    return S_ISDIR(mode) || S_ISREG(mode) ? text : NULL;
}

/* Returns true if the names come from the index. Buckets never do: the index sorts a directory as
 * its name followed by "/", which is not the order of buckets. */
static bool uses_index(const struct s3_directory *directory)
{
    return directory->kind != S3_DIRECTORY_BUCKETS && !directory->index.is_unavailable;
}

enum s3_sorted_next s3_directory_next(struct s3_directory *directory, const char *after,
                                      const char **ret_name)
{
    return uses_index(directory) ? s3_directory_index_next(directory, after, ret_name)
                                 : s3_directory_scan_next(directory, after, ret_name);
}

void s3_directory_load(struct s3_directory *directory, const char *after, size_t wanted,
                       vfs_done_fn *done, void *arg)
{
    if (uses_index(directory))
        s3_directory_index_load(directory, after, wanted, done, arg);
    else
        s3_directory_scan_load(directory, after, done, arg);
}

void s3_directory_close(struct s3_directory *directory, const char *after)
{
    s3_directory_index_close(directory);
    s3_directory_scan_close(directory, after);
}
