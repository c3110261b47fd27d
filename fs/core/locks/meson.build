# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/locks/cache_coherence.c',
  'core/locks/grant_decision.c',
  'core/locks/locks_during_mount_handover.c',
  'core/locks/locks.c',
  'core/locks/request_state_machine.c',
  'core/locks/lock_record_io.c',
  'core/locks/mount_lock_report.c',
  'core/locks/holder_liveness.c',
  'core/locks/table.c',
]
