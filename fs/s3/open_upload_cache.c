/* A cache of open multipart uploads, each with its vfs; see open_upload_cache.h. */
#include "s3/open_upload_cache.h"

#include <stdlib.h>

enum { PARKED_MAX = 32, PARKED_MS = 5000 };

struct parked {
    struct list link;
    struct s3_parking *parking;
    char *upload_id;
    struct vfs *vfs;
    struct vfs_file *file;
    uint64_t timer; /* the timer that closes the file; 0: none */
};

void s3_parking_init(struct s3_parking *parking, struct vfs_pool *pool)
{
    *parking = (struct s3_parking){.pool = pool};
    list_init(&parking->parked);
}

static void parked_free(struct parked *parked)
{
    const struct store_face *face = &parked->parking->pool->config.face;
    if (parked->timer)
        face->cancel(face->arg, parked->timer);
    list_remove(&parked->link);
    parked->parking->count--;
    free(parked->upload_id);
    free(parked);
}

static void parked_release(struct parked *parked)
{
    vfs_close(parked->file);
    vfs_pool_give(parked->parking->pool, parked->vfs);
    parked_free(parked);
}

static void parked_on_timer(void *arg)
{
    struct parked *parked = arg;
    parked->timer = 0;
    parked_release(parked);
}

void s3_parking_put(struct s3_parking *parking, const char *upload_id, struct vfs *vfs,
                    struct vfs_file *file)
{
    const struct store_face *face = &parking->pool->config.face;
    struct parked *parked = base_alloc(sizeof *parked);
    *parked = (struct parked){.parking = parking,
                              .upload_id = base_string(slice_str(upload_id)),
                              .vfs = vfs,
                              .file = file};
    list_push_back(&parking->parked, &parked->link);
    parking->count++;
    if (*parking->pool->node == NULL)
        return;
    parked->timer = face->after(face->arg, PARKED_MS, parked_on_timer, parked);
    if (parking->count > PARKED_MAX)
        parked_release(container_of(parking->parked.next, struct parked, link));
}

void s3_parking_clear(struct s3_parking *parking)
{
    LIST_ITEMS (struct parked, parked, &parking->parked, link)
        parked_release(parked);
}

struct vfs *s3_parking_take(struct s3_parking *parking, const char *upload_id,
                            struct vfs_file **ret_file)
{
    for (struct list *link = parking->parked.prev; link != &parking->parked; link = link->prev) {
        struct parked *parked = container_of(link, struct parked, link);
        if (strcmp(parked->upload_id, upload_id) != 0)
            continue;
        struct vfs *vfs = parked->vfs;
        *ret_file = parked->file;
        parked_free(parked);
        return vfs;
    }
    return NULL;
}
