/* What the encoder and the decoder of plans share; plan.h describes the format. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_PLAN_FORMAT_H
#define TOYSTORE_FS_MIRROR_FORMAT_PLAN_FORMAT_H

#include "client/codec.h"
#include "mirror/format/plan.h"

/* Sent and stored: never renumber. */
enum plan_action { PLAN_REMOVE, PLAN_REUSE, PLAN_UPDATE, PLAN_CREATE, PLAN_LINK };

#endif
