/* walk: enters from backup.c; leaves to tree.h. */
#include "cli/backup/walk.h"

#include <stdlib.h>
#include <time.h>

enum { AHEAD = 32, OLD_NS = 1000000000 };

struct looked_up {
    bool finished;
    int error;
    uint64_t node, at_ns;
    struct stat attr;
};

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* ---- names ---- */

static void add_name(struct walk *walk, const char *name)
{
    if (walk->count == walk->capacity) {
        walk->capacity = walk->capacity ? 2 * walk->capacity : 64;
        walk->names = base_realloc(walk->names, walk->capacity * sizeof *walk->names);
    }
    walk->names[walk->count++] = base_string(slice_str(name));
}

static bool take_name(void *arg, const char *name, const struct fs_entry *entry, uint64_t next)
{
    struct walk *walk = arg;
    (void)entry;
    walk->next = next;
    if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        add_name(walk, name);
    return true;
}

static void names_taken(void *arg, const struct fs_answer *answer)
{
    const struct walk *walk = arg;
    tree_keep(walk->tree, answer);
}

int walk_begin(struct walk *walk, struct tree *tree, uint64_t directory)
{
    *walk = (struct walk){.tree = tree, .directory = directory};
    fs_opendir(tree->fs, directory, tree_caller, tree_keep, tree);
    int error = tree_wait(tree);
    uint64_t handle = tree->answer.handle, before;
    if (error < 0)
        return error;
    do {
        before = walk->next;
        fs_readdir(tree->fs, handle, before, 0, take_name, names_taken, walk);
        error = tree_wait(tree);
    } while (error == 0 && walk->next != before);
    fs_releasedir(tree->fs, handle);
    walk->ahead = base_alloc(AHEAD * sizeof *walk->ahead);
    return error;
}

void walk_one(struct walk *walk, struct tree *tree, uint64_t directory, const char *name)
{
    *walk = (struct walk){.tree = tree, .directory = directory};
    add_name(walk, name);
    walk->ahead = base_alloc(AHEAD * sizeof *walk->ahead);
}

/* ---- what stands under them ---- */

static void seen(void *arg, const struct fs_answer *answer)
{
    struct looked_up *one = arg;
    one->finished = true;
    one->error = answer->error;
    one->node = answer->error == 0 ? answer->node : 0;
    one->attr = answer->attr;
    one->at_ns = now_ns();
}

static void look_ahead(struct walk *walk, size_t at)
{
    for (; walk->begun < walk->count && walk->begun < at + AHEAD; walk->begun++) {
        struct looked_up *one = &walk->ahead[walk->begun % AHEAD];
        *one = (struct looked_up){0};
        fs_lookup(walk->tree->fs, walk->directory, walk->names[walk->begun], tree_caller, seen,
                  one);
    }
}

int walk_look(struct walk *walk, size_t at, uint64_t *ret_node, struct stat *ret_attr)
{
    struct tree *tree = walk->tree;
    struct looked_up *one = &walk->ahead[at % AHEAD];
    look_ahead(walk, at);
    int error = tree_wait_for(tree, &one->finished, &one->error);
    *ret_node = one->node;
    *ret_attr = one->attr;
    one->node = 0;
    if (error == 0 && now_ns() - one->at_ns > OLD_NS) { /* what stood before it took its time */
        fs_forget(tree->fs, *ret_node, 1);
        error = tree_lookup(tree, walk->directory, walk->names[at]);
        *ret_node = error == 0 ? tree->answer.node : 0;
        *ret_attr = tree->answer.attr;
    }
    return error;
}

/* Answers that are still to come would find nothing here: they are waited for, unless none comes.
 */
void walk_end(struct walk *walk)
{
    struct tree *tree = walk->tree;
    for (size_t i = walk->begun > AHEAD ? walk->begun - AHEAD : 0; i < walk->begun; i++) {
        struct looked_up *one = &walk->ahead[i % AHEAD];
        if (tree_wait_for(tree, &one->finished, &one->error) == 0 && one->node)
            fs_forget(tree->fs, one->node, 1);
    }
    for (size_t i = 0; i < walk->count; i++)
        free(walk->names[i]);
    free(walk->names);
    if (!tree->lost)
        free(walk->ahead);
}
