/* guess: what there is after some steps, if all went as it should on a disk with one user. Most
 * calls would fail without it, since their file is not there. */
#include "compare.h"

#include <fcntl.h>
#include <string.h>

const char *const guess_names[GUESSED_NAMES] = {"a",     "b", "c", "d/a", "d/b",
                                                "d/e/a", "l", "d", "d/e", "e"};

/* The place of a name that steps use; NULL: one that never stands for something. */
static enum guessed *place_of(struct guess *guess, const char *name)
{
    for (size_t i = 0; name != NULL && i < GUESSED_NAMES; i++)
        if (strcmp(guess_names[i], name) == 0)
            return &guess->names[i];
    return NULL;
}

static enum guessed look(struct guess *guess, const char *name)
{
    if (name == NULL)
        return NOTHING;
    const enum guessed *place = place_of(guess, name);
    if (strcmp(name, ".") == 0)
        return A_DIRECTORY;
    return place != NULL ? *place : NOTHING;
}

static bool has_parent(struct guess *guess, const char *name)
{
    char parent[8];
    const char *slash = name != NULL ? strrchr(name, '/') : NULL;
    if (slash == NULL)
        return true;
    size_t size = (size_t)(slash - name);
    if (size >= sizeof parent)
        return false;
    memcpy(parent, name, size);
    parent[size] = '\0';
    return look(guess, parent) == A_DIRECTORY;
}

static bool can_open(struct guess *guess, const struct step *step)
{
    enum guessed is = look(guess, step->name);
    if (is == NOTHING)
        return (step->flags & O_CREAT) != 0 && has_parent(guess, step->name);
    if (step->flags & O_EXCL)
        return false;
    if (is == A_DIRECTORY)
        return (step->flags & (O_ACCMODE | O_CREAT | O_TRUNC)) == 0;
    return (step->flags & O_DIRECTORY) == 0 && (is != A_LINK || !(step->flags & O_NOFOLLOW));
}

bool guess_succeeds(struct guess *guess, const struct step *step)
{
    enum guessed is = step->name != NULL ? look(guess, step->name) : NOTHING;
    switch (step->call) {
    case CALL_open:
        return can_open(guess, step);
    case CALL_mkdir:
    case CALL_symlink:
    case CALL_mkfifo:
    case CALL_give_name:
        return is == NOTHING && has_parent(guess, step->name);
    case CALL_put:
    case CALL_append:
        return is != A_DIRECTORY && has_parent(guess, step->name);
    case CALL_tmpfile:
    case CALL_list:
    case CALL_list_while:
    case CALL_rmdir:
        return is == A_DIRECTORY;
    case CALL_link:
        return is != NOTHING && is != A_DIRECTORY && look(guess, step->other) == NOTHING &&
               has_parent(guess, step->other);
    case CALL_rename:
        return is != NOTHING && look(guess, step->other) != A_DIRECTORY &&
               has_parent(guess, step->other) &&
               (step->flags == 0 || look(guess, step->other) == NOTHING);
    case CALL_cat:
    case CALL_truncate:
    case CALL_unlink:
        return is != NOTHING && is != A_DIRECTORY;
    case CALL_stat:
        return true; /* a name that is there and should not be is worth as much */
    case CALL_readlink:
        return is == A_LINK;
    default:
        return step->name == NULL || is != NOTHING;
    }
}

static void put(struct guess *guess, const char *name, enum guessed is)
{
    enum guessed *place = place_of(guess, name);
    if (place != NULL)
        *place = is;
}

void guess_note(struct guess *guess, const struct step *step)
{
    if (!guess_succeeds(guess, step))
        return;
    switch (step->call) {
    case CALL_mkdir:
        put(guess, step->name, A_DIRECTORY);
        break;
    case CALL_symlink:
        put(guess, step->name, A_LINK);
        break;
    case CALL_open:
    case CALL_put:
    case CALL_append:
    case CALL_mkfifo:
    case CALL_give_name:
        if (look(guess, step->name) == NOTHING)
            put(guess, step->name, A_FILE);
        break;
    case CALL_unlink:
    case CALL_rmdir:
        put(guess, step->name, NOTHING);
        break;
    case CALL_link:
        put(guess, step->other, look(guess, step->name));
        break;
    case CALL_rename:
        put(guess, step->other, look(guess, step->name));
        if (strcmp(step->name, step->other) != 0)
            put(guess, step->name, NOTHING);
        break;
    default:
        break;
    }
}
