/* secret: see secret.c. */
#ifndef TOYSTORE_FS_SECRET_H
#define TOYSTORE_FS_SECRET_H

#include <stdbool.h>

struct secret_wanted {
    const char *client; /* a directory for a client's key and certificates; or NULL */
    bool http;          /* the password of HTTP requests */
    bool reads_only;    /* either may read alone, */
    const char *below;  /* or work below this directory alone; NULL: everywhere */
};

#endif
