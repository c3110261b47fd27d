/* What the encoder and the decoder of plans share; tree_diff_plan.h describes the format. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_TREE_DIFF_PLAN_FORMAT_H
#define TOYSTORE_FS_MIRROR_FORMAT_TREE_DIFF_PLAN_FORMAT_H

#include "client/msgpack_readers.h"
#include "mirror/format/tree_diff_plan.h"

/* The action of one record of a mirror's plan. The values are sent and stored: never renumber. */
enum plan_action { PLAN_REMOVE, PLAN_REUSE, PLAN_UPDATE, PLAN_CREATE, PLAN_LINK };

#endif
