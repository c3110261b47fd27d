/* Finds the path that a file has without symbolic links; see real_path.h. */
#include "client/files/real_path.h"

#include <stdlib.h>

enum { LINKS_MAX = 40 };

static void replace_text(char **text, char *value)
{
    free(*text);
    *text = value;
}

int real_path(struct store_io *io, const char *path, struct reply *reply, char **ret)
{
    char *rest = base_string(slice_str(path)), *slash;
    unsigned links = 0;
    int error = 0;
    *ret = base_string(slice_str(""));
    while (error == 0 && (slash = strchr(rest, '/')) != NULL) {
        *slash = '\0';
        char *next = strcmp(rest, "..") == 0                   ? base_string(path_parent(*ret))
                     : *rest == '\0' || strcmp(rest, ".") == 0 ? base_string(slice_str(*ret))
                                                               : path_join(*ret, rest);
        reply_clear(reply);
        vfs_readlink(io->vfs, (struct vfs_path){.text = next}, reply_store, reply);
        error = store_io_wait(io, reply);
        if (error == 0) {
            error = ++links > LINKS_MAX || reply->text[0] == '/' ? -ENOENT : 0;
            replace_text(&rest, path_join(reply->text, slash + 1));
            free(next);
        } else {
            error = error == -EINVAL || error == -ENOENT || error == -ENOTDIR ? 0 : error;
            replace_text(&rest, base_string(slice_str(slash + 1)));
            replace_text(ret, next);
        }
    }
    replace_text(ret, path_join(*ret, rest));
    free(rest);
    return error;
}
