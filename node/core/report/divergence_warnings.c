/* divergence_warnings: see divergence_warnings.h. The remedies have no command that changes the
 * members: only an administrator knows which history is meant, and either may have the only copy of
 * a file. */
#include "core/report/divergence_warnings.h"

#include "base/name_quoting.h"
#include "core/view/abandoned_history_peers.h"

#define OTHER_DECISION                                                                             \
    "see \"A member is from an abandoned history\" in toystore-trouble(7), and erase nothing"

static const char *where(const struct member *member)
{
    return member->rpc.port != 0 ? health_address_word(&member->rpc) : quote_name(member->rpc.host);
}

static void warn_of_abandoned(const struct health_sink *sink, const struct member *member)
{
    const char *name = quote_name(member->name);
    if (member->storing)
        health_emit(
            sink, HEALTH_abandoned_history, member,
            "%s at %s is from a history that the cluster abandoned when it was restored to "
            "an earlier state, and is kept out" REMEDY
            "to keep the restored cluster, stop %s and keep its data directory, which may "
            "have the only copy of later writes; to keep its history instead, " OTHER_DECISION,
            name, where(member), name);
    else
        health_emit(sink, HEALTH_abandoned_history, member,
                    "the client %s at %s is from a history that the cluster abandoned when it was "
                    "restored to an earlier state, and is kept out" REMEDY
                    "to keep the restored cluster, unmount or restart %s; to keep the later "
                    "history instead, " OTHER_DECISION,
                    name, where(member), name);
}

static void warn_of_unconfirmed(const struct health_sink *sink, const struct member *behind,
                                const struct member *ahead)
{
    health_emit(sink, HEALTH_history_unconfirmed, ahead,
                "%s at %s knows changes of the cluster that %s lacks, and too few nodes run to "
                "show whether a restore has abandoned them" REMEDY
                "start the nodes that are down; if that is impossible, " OTHER_DECISION,
                quote_name(ahead->name), where(ahead), quote_name(behind->name));
}

static void warn_of_divergence(const struct core *core, const struct lineage_divergence *divergence,
                               const void *sink)
{
    switch (divergence->kind) {
    case DIVERGENCE_PEER_ABANDONED:
        warn_of_abandoned(sink, &divergence->peer);
        break;
    case DIVERGENCE_SELF_ABANDONED:
        warn_of_abandoned(sink, &core->self);
        break;
    case DIVERGENCE_SELF_BEHIND:
        warn_of_unconfirmed(sink, &core->self, &divergence->peer);
        break;
    case DIVERGENCE_PEER_BEHIND:
        warn_of_unconfirmed(sink, &divergence->peer, &core->self);
        break;
    }
}

void divergence_warnings_find(const struct core *core, const struct health_sink *sink)
{
    lineage_for_each_divergence(core, warn_of_divergence, sink);
}
