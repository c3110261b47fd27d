/* table: creates and frees the inode table and the root inode. */
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

void inodes_new(struct fs *fs)
{
    struct inodes *inodes = fs->inodes = base_alloc(sizeof *inodes);
    pool_init(&inodes->all, sizeof(struct inode), INODES_MAX);
    pool_init(&inodes->handles, sizeof(struct handle), HANDLES_MAX);
    list_init(&inodes->unsynced);
    list_init(&inodes->second_looks);
    list_init(&inodes->retries);
    list_init(&inodes->known);
    list_init(&inodes->valued);
    list_init(&inodes->attr_grants);
    struct inode *root = fs->root = base_alloc(sizeof *root);
    *root = (struct inode){.fs = fs, .id = FS_ROOT, .busy = 1};
    list_init(&root->names);
    root->seen.kind = TOYSTORE_DIRECTORY;
    root->seen.attributes =
        fs_root_attributes(fs, S_IFDIR | (fs->config.root_mode ? fs->config.root_mode : 0755));
}

void inodes_free(struct fs *fs)
{
    struct inodes *inodes = fs->inodes;
    dir_times_free(fs); /* first, or freeing a directory would put its times */
    for (size_t i = 0; i < inodes->handles.capacity; i++)
        if (inodes->handles.objects[i])
            handle_free(fs, inodes->handles.objects[i]);
    for (size_t i = 0; i < inodes->all.capacity; i++) {
        struct inode *inode = inodes->all.objects[i];
        if (inode == NULL)
            continue;
        inode->lookups = 0;
        free(inode->lock_hints); /* the inode of the rename lock is never released */
        inode->lock_hints = NULL;
        inode_hold(inode);
        inode_release(inode);
    }
    attr_grants_free(fs);
    second_looks_free(fs);
    LIST_ITEMS (struct open_retry, retry, &fs->inodes->retries, link)
        free(retry);
    unsynced_free(fs);
    parents_free(fs);
    map_free(&inodes->by_key);
    map_free(&inodes->by_prefix);
    map_free(&inodes->by_place);
    map_free(&inodes->by_file);
    map_free(&inodes->by_node);
    pool_free(&inodes->handles);
    pool_free(&inodes->all);
    seen_free(&fs->root->seen);
    free(fs->root->lock_hints);
    free(fs->root);
    free(inodes);
}
