/* secret_ids: tells a process's secrets apart without revealing them, so that the members' status
 * reports show how far a rotation has come. */
#ifndef TOYSTORE_RULES_SECRET_IDS_H
#define TOYSTORE_RULES_SECRET_IDS_H

#include "base/base.h"

enum { SECRET_IDS_MAX = 8 };

struct secret_ids {
    unsigned count;               /* 0: the process has no secret */
    bool open;                    /* it also admits peers without a secret */
    uint32_t ids[SECRET_IDS_MAX]; /* in the order of the file; the first secret is the one in use */
};

#endif
