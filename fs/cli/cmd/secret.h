/* secret: the options of `toystore secret`; see secret.c. */
#ifndef TOYSTORE_CLI_CMD_SECRET_H
#define TOYSTORE_CLI_CMD_SECRET_H

#include <stdbool.h>

struct secret_wanted {
    const char *client; /* a directory for a client's key and certificates; or NULL */
    bool http;          /* print the HTTP password */
    bool metrics;       /* that password reads only metrics and health */
    bool reads_only;    /* the certificate or password is read-only */
    const char *below;  /* it is limited to this directory; NULL: no limit */
};

#endif
