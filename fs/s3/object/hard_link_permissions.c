/* Checks that an access key may change all hard links of an object's file, which share its tags.
 *
 * No record leads from a file to the paths of its names. So they are counted in the object's own
 * directory, and then in the directories of the access key, until all are found. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"

#include "base/map.h"

enum { ENTRIES_MAX = 100000 }; /* that one request searches */

struct directory {
    struct directory *next;
    const char *path; /* the directory's path, including its bucket */
};

struct search {
    struct s3_request *request;
    ino_t file;
    nlink_t missing; /* number of the file's hard links that are not found yet */
    size_t entries;
    struct directory *first, *last; /* the queue of directories still to be read */
    struct map known;               /* the paths that have been queued */
    s3_step_fn *next;
    void *arg;
};

static void search_on_request_freed(void *arg)
{
    map_free(&((struct search *)arg)->known);
}

static void search_add(struct search *search, const char *path)
{
    if (map_get(&search->known, slice_str(path)))
        return;
    struct directory *directory = s3_alloc(search->request, sizeof *directory);
    directory->path = path;
    map_put(&search->known, slice_str(path), directory);
    *(search->first ? &search->last->next : &search->first) = directory;
    search->last = directory;
}

static void search_take(struct search *search, const struct vfs_entry *entry)
{
    struct s3_request *request = search->request;
    if (!S_ISDIR(entry->attr.st_mode) && entry->attr.st_ino != search->file)
        return;
    const char *path = s3_format(request, "%s/%s", search->first->path, entry->name);
    size_t bucket_size = strcspn(path, "/");
    const char *bucket = s3_string(request, slice_of(path, bucket_size));
    if (!s3_allows(request, S3_WRITE, bucket, path + bucket_size + 1))
        return;
    if (S_ISDIR(entry->attr.st_mode))
        search_add(search, path);
    else
        search->missing -= search->missing > 0;
}

static void search_on_page(void *arg, const struct vfs_result *page);

static void search_read(struct search *search, uint64_t after)
{
    if (search->missing == 0)
        search->next(search->arg);
    else if (search->first && search->entries < ENTRIES_MAX)
        vfs_list(s3_vfs(search->request), (struct vfs_path){.text = search->first->path}, after,
                 VFS_LIST_NAMES, search_on_page, search);
    else
        s3_fail_with(search->request, S3_ACCESS_DENIED,
                     "The file has hard links, which share its tags, and not all were found in the "
                     "directories of the access key. Use a key for all buckets, or separate the "
                     "object by copying it onto itself.");
}

static void search_on_page(void *arg, const struct vfs_result *page)
{
    struct search *search = arg;
    if (page->error < 0 && page->error != -ENOENT && page->error != -ENOTDIR) {
        s3_fail_vfs(search->request, page);
        return;
    }
    size_t count = page->error == 0 ? page->count : 0;
    uint64_t next = page->error == 0 ? page->next : 0;
    for (size_t i = 0; i < count; i++)
        search_take(search, &page->entries[i]);
    search->entries += count + 1;
    if (next == 0)
        search->first = search->first->next;
    search_read(search, next);
}

static bool is_tagged(struct s3_request *request, const struct vfs_result *file)
{
    if (s3_query(request, "versionId") == NULL || !s3_is_versioned(request, request->key) ||
        !request->version.is_stored)
        return true;
    struct version_id id = versions_id_of_file(request->bucket_node, request->key, file->node);
    return version_id_equal(&id, &request->version.id);
}

static void search_on_file(void *arg, const struct vfs_result *found)
{
    struct search *search = arg;
    struct s3_request *request = search->request;
    const struct s3_grant *grant = &request->identity.grant;
    if (found->error < 0 && found->error != -ENOENT && found->error != -ENOTDIR) {
        s3_fail_vfs(request, found);
        return;
    }
    if (found->error == 0 && S_ISREG(found->attr.st_mode) && found->attr.st_nlink > 1 &&
        is_tagged(request, found)) {
        char *own = s3_format(request, "%s/%s", request->bucket, request->key);
        *strrchr(own, '/') = '\0';
        search->file = found->attr.st_ino;
        search->missing = found->attr.st_nlink;
        search_add(search, own);
        S3_DIRECTORIES_EACH(path, grant->append_only ? &grant->except : &grant->below)
        {
            search_add(search, s3_string(request, slice_str(path)));
        }
    }
    search_read(search, 0);
}

void s3_require_own_links(struct s3_request *request, void (*next)(void *arg), void *arg)
{
    const struct s3_grant *grant = &request->identity.grant;
    if (grant->below.text[0] == '\0' && !grant->append_only) {
        next(arg);
        return;
    }
    struct search *search = s3_alloc(request, sizeof *search);
    *search = (struct search){.request = request, .next = next, .arg = arg};
    s3_defer(request, search_on_request_freed, search);
    vfs_stat(s3_vfs(request), s3_object_path(request, request->key), search_on_file, search);
}
