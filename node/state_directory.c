/* state_directory: see state_directory.h. */
#include "state_directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

bool state_directory(char *to, size_t size)
{
    const char *state = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    int length;
    if (state != NULL && state[0] == '/')
        length = snprintf(to, size, "%s/toystore", state);
    else if (geteuid() == 0)
        length = snprintf(to, size, "/var/lib/toystore");
    else if (home != NULL && home[0] == '/')
        length = snprintf(to, size, "%s/.local/state/toystore", home);
    else
        return false;
    return length > 0 && (size_t)length < size;
}

void state_make_parents(char *path)
{
    for (char *at = path + 1; *at != '\0'; at++) {
        if (*at != '/')
            continue;
        *at = '\0';
        mkdir(path, 0755);
        *at = '/';
    }
}
