# Scripted stories on the simulated cluster, compared with golden traces.
tell = executable('tell', files(
  'main.c',
  'scene.c',
  'scene_era.c',
  'scene_trace.c',
  'stories.c',
  ), include_directories: [include, include_directories('..')], link_with: sim_cluster)
foreach story : [
  'a_damaged_copy_is_taken_from_others',
  'a_damaged_copy_on_a_full_disk',
  'a_delete_with_one_replica_away',
  'a_join_under_load',
  'a_machine_lost_power',
  'a_sloppy_put_finds_its_owners',
  'both_sides_of_a_split_put',
  'if_absent_has_one_winner',
  'one_of_three_is_away',
  'put_led',
  'the_leader_is_away',
  'two_of_three_are_away',
]
  test('story_' + story, tell, args: [meson.current_source_dir() / 'golden', story], suite: 'scenario')
endforeach
