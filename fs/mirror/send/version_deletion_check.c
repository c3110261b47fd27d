/* Decides whether object versions were deleted or lost; see version_deletion_check.h. A key that
 * cannot be read, in either snapshot, proves no deletion. */
#include "mirror/send/version_deletion_check.h"

#include "client/losses/backup_mirror_loss_guard.h"
#include "mirror/format/buckets.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

bool source_has_loss(const struct run *run)
{
    const struct removals everything = {.directory = "", .is_whole_copy = true};
    unsigned long long number = 0;
    bool is_acknowledged = false;
    if (loss_guard_find(run->client, &everything, &number) != TOYSTORE_OK)
        run_stop(EXIT_NO_QUORUM, run->directory,
                 "cannot read the record of losses; see toystore status, and try again");
    int status =
        loss_guard_check_acknowledged(run->client, "mirror", 0, &everything, &is_acknowledged);
    if (status != EXIT_DONE)
        run_exit(status);
    return number != 0 || is_acknowledged;
}

/* Returns the bucket in the snapshot `base` with the FILEID of `now`, or else its path, or NULL. */
static struct vfs_node *find_in_base(struct scanned_tree *base, const struct bucket *now)
{
    struct toystore_op id = bucket_id(now->node);
    uint32_t found = TREE_NONE;
    for (size_t i = 0; i < entry_list_count(&base->tree.buckets); i++) {
        uint32_t entry = entry_list_at(&base->tree.buckets, i);
        struct vfs_identity identity = tree_get(&base->tree, entry).identity;
        if (op_equal(&identity.file, &id))
            return scanned_tree_node(base, entry);
        char *path = tree_path(&base->tree, entry, base->path);
        if (strcmp(path, now->path) == 0)
            found = entry;
        free(path);
    }
    return found != TREE_NONE ? scanned_tree_node(base, found) : NULL;
}

void surplus_judge_open(struct surplus_judge *ret, struct bucket *now, struct scanned_tree *cut,
                        struct scanned_tree *base)
{
    *ret = (struct surplus_judge){.now = now};
    ret->may_be_lost = base != NULL && source_has_loss(run_of(cut));
    if (ret->may_be_lost)
        ret->base = (struct bucket){
            .io = &base->io, .node = vfs_node_ref(find_in_base(base, now)), .path = now->path};
}

void surplus_judge_close(struct surplus_judge *judge)
{
    bucket_close(&judge->base);
    vfs_node_unref(judge->base.node);
}

/* Reads the versions of `key`. Returns false if their list is lost; exits at any other failure. */
static bool read_key(struct bucket *bucket, const char *key, struct saved_key *ret)
{
    if (bucket_read_key(bucket, key, ret, NULL) < 0 && !bucket_call_found_loss(bucket))
        bucket_require(bucket, key);
    return bucket->call.error == 0 || !bucket_call_found_loss(bucket);
}

static void judge_key(struct surplus_judge *judge, const struct saved_key *surplus,
                      struct buf *answer)
{
    struct saved_key before = {0}, now = {0};
    struct map deleted = {0};
    if (judge->base.node != NULL && read_key(&judge->base, surplus->key, &before) &&
        read_key(judge->now, surplus->key, &now))
        saved_key_index(&before, &deleted);
    for (size_t i = 0; i < surplus->count; i++) {
        const struct version_id *id = &surplus->versions[i].version.id;
        const struct saved_version *old = map_get(&deleted, slice_of(id->bytes, sizeof id->bytes));
        uint8_t is_deleted =
            !judge->may_be_lost || (old != NULL && saved_version_is(old, &surplus->versions[i]));
        if (!is_deleted)
            bucket_report(judge->now, surplus->key, id,
                          "lost on the source; the mirror keeps its copy");
        buf_append(answer, &is_deleted, 1);
    }
    map_free(&deleted);
    saved_key_free(&before);
    saved_key_free(&now);
}

void surplus_answer(struct surplus_judge *judge, struct link *link, struct slice bytes)
{
    struct key_batch *batch = base_alloc(sizeof *batch);
    struct buf answer = {0};
    if (!key_batch_decode(bytes, batch))
        link_stop_malformed(link);
    for (size_t i = 0; i < batch->count; i++)
        judge_key(judge, &batch->keys[i], &answer);
    link_send(link, (struct message){.type = MESSAGE_DELETED, .bytes = buf_slice(&answer)});
    buf_free(&answer);
    key_batch_clear(batch);
    free(batch);
}

void surplus_survey_base(struct surplus_judge *judge, struct key_digests *digests)
{
    char *key;
    while (judge->base.node != NULL && bucket_next_key(&judge->base, &key) == 0 && key != NULL) {
        struct saved_key saved;
        if (read_key(&judge->base, key, &saved) && saved.count > 0)
            key_digests_add(digests, &saved);
        saved_key_free(&saved);
        free(key);
    }
}
