# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/locks/coherence.c',
  'core/locks/decide.c',
  'core/locks/handover.c',
  'core/locks/locks.c',
  'core/locks/pass.c',
  'core/locks/record.c',
  'core/locks/report.c',
  'core/locks/session_state.c',
  'core/locks/table.c',
]
