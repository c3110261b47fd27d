/* walk: the entries of a directory, one after the other. The next ones are looked up meanwhile:
 * else each small file would cost a journey to its owners and back. */
#ifndef TOYSTORE_FS_WALK_H
#define TOYSTORE_FS_WALK_H

#include "cli/backup/tree.h"

struct looked_up;

struct walk {
    struct tree *tree;
    uint64_t directory;
    char **names;
    size_t count, capacity;
    uint64_t next; /* of readdir */
    struct looked_up *ahead;
    size_t begun; /* names that were asked for */
};

/* 0, a negative errno, or -EPIPE: the tree is lost. */
int walk_begin(struct walk *walk, struct tree *tree, uint64_t directory);
/* Of one name alone. */
void walk_one(struct walk *walk, struct tree *tree, uint64_t directory, const char *name);
/* What stands under names[at]; `at` goes up by one. The caller forgets the node. */
int walk_look(struct walk *walk, size_t at, uint64_t *ret_node, struct stat *ret_attr);
void walk_end(struct walk *walk);

#endif
