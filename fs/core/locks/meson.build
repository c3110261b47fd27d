# Part of fs_lib. The paths are relative to fs/.
fs_names += [
  'core/locks/coherence.c',
  'core/locks/grant_decision.c',
  'core/locks/handover.c',
  'core/locks/locks.c',
  'core/locks/request_state_machine.c',
  'core/locks/record.c',
  'core/locks/report.c',
  'core/locks/session_state.c',
  'core/locks/table.c',
]
