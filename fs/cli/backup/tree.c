#include "cli/backup/tree.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

const struct fs_caller tree_caller = {.uid = 0, .gid = 0};

static void add_bytes(struct tree *tree, const void *data, size_t size)
{
    if (size > 0)
        memcpy(tree->bytes + tree->size, data, size);
    tree->size += size;
}

/* The answer's bytes are borrowed until it returns. */
void tree_keep(void *arg, const struct fs_answer *answer)
{
    struct tree *tree = arg;
    const char *text = answer->text ? answer->text : "";
    tree->answered = true;
    tree->answer = *answer;
    free(tree->bytes);
    tree->bytes = base_alloc(answer->size + answer->bytes.size + strlen(text) + 1);
    tree->size = 0;
    for (size_t i = 0; i < answer->iov_count; i++)
        add_bytes(tree, answer->iov[i].iov_base, answer->iov[i].iov_len);
    add_bytes(tree, answer->bytes.data, answer->bytes.size);
    add_bytes(tree, text, strlen(text));
}

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

const char *tree_lost_why(const struct tree *tree)
{
    const char *why = remote_error(tree->remote);
    return *why ? why : "no quorum answers";
}

/* A damaged file is an error at once. Owners that do not answer are waited for, seconds for each of
 * thousands of files: a few of these are enough to know. */
static bool nobody_answers(struct tree *tree, int error, uint64_t waited_ns)
{
    enum { UNANSWERED_MAX = 3, SLOW_NS = 1000000000 };
    tree->unanswered += (error == -EIO || error == -ETIMEDOUT) && waited_ns > SLOW_NS;
    return tree->unanswered >= UNANSWERED_MAX;
}

int tree_wait_for(struct tree *tree, const bool *finished, const int *error)
{
    uint64_t began_ns = now_ns();
    if (!tree->lost && !*finished)
        tree->lost = !remote_run(tree->remote, finished) ||
                     nobody_answers(tree, *error, now_ns() - began_ns);
    return tree->lost ? -EPIPE : *error;
}

int tree_wait(struct tree *tree)
{
    int error = tree_wait_for(tree, &tree->answered, &tree->answer.error);
    tree->answered = false;
    return error;
}

void tree_open(struct tree *tree, struct remote *remote)
{
    struct fs_config config = {.face = remote_face(remote), .past = remote_is_past(remote)};
    *tree = (struct tree){.remote = remote, .fs = fs_new(&config)};
}

static void drained(void *arg)
{
    *(bool *)arg = true;
}

void tree_close(struct tree *tree)
{
    bool ended = false;
    if (!tree->lost)
        fs_drain(tree->fs, drained, &ended);
    if (ended || (!tree->lost && remote_run(tree->remote, &ended)))
        fs_free(tree->fs);
    free(tree->bytes);
}

int tree_lookup(struct tree *tree, uint64_t parent, const char *name)
{
    fs_lookup(tree->fs, parent, name, tree_caller, tree_keep, tree);
    return tree_wait(tree);
}

static int walk(struct tree *tree, const char *path, bool make, uint64_t *ret_node)
{
    char *copy = base_string(slice_str(path)), *rest = copy;
    const char *name;
    int error = 0;
    *ret_node = FS_ROOT;
    while (error == 0 && (name = strsep(&rest, "/")) != NULL) {
        if (*name == '\0')
            continue;
        error = tree_lookup(tree, *ret_node, name);
        if (error == -ENOENT && make) {
            fs_mkdir(tree->fs, *ret_node, name, 0755, tree_caller, tree_keep, tree);
            error = tree_wait(tree);
        }
        if (error == 0 && !S_ISDIR(tree->answer.attr.st_mode))
            error = -ENOTDIR;
        *ret_node = tree->answer.node;
    }
    free(copy);
    return error;
}

int tree_walk(struct tree *tree, const char *path, uint64_t *ret_node)
{
    return walk(tree, path, false, ret_node);
}

int tree_make(struct tree *tree, const char *path, uint64_t *ret_node)
{
    return walk(tree, path, true, ret_node);
}

void tree_progress(struct tree_progress *progress, bool end)
{
    enum { WIDTH = 30, EVERY_NS = 200000000 };
    char bar[WIDTH + 1] = {0};
    uint64_t now = now_ns();
    if (isatty(STDERR_FILENO) != 1 || (!end && now - progress->drawn_ns < EVERY_NS) ||
        (end && !progress->drawn))
        return;
    uint64_t share = progress->all ? min_u64(progress->done * WIDTH / progress->all, WIDTH) : WIDTH;
    for (unsigned i = 0; i < WIDTH; i++)
        bar[i] = i < share ? '#' : '.';
    fprintf(stderr, "\r%s [%s] %llu files, %llu of %llu MiB%s", progress->word, bar,
            (unsigned long long)progress->files, (unsigned long long)(progress->done >> 20),
            (unsigned long long)(progress->all >> 20), end ? "\n" : "  ");
    progress->drawn_ns = now;
    progress->drawn = true;
}
