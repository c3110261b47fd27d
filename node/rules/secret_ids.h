/* secret_ids: identifies a process's cluster secrets without revealing them, so that the members'
 * status reports show how far a rotation has come. */
#ifndef TOYSTORE_RULES_SECRET_IDS_H
#define TOYSTORE_RULES_SECRET_IDS_H

#include "base/base.h"

enum { SECRET_IDS_MAX = 8 };

struct secret_ids {
    unsigned count; /* number of secrets; 0 if the process has none */
    bool open;      /* true if the process also admits peers without a secret */
    /* Ids in the order of the secret file; the first secret is the one in use. */
    uint32_t ids[SECRET_IDS_MAX];
};

#endif
