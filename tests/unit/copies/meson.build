# The pure rules that mirrors, backups and restores share.
foreach name, sources : {
  'barrier': files('../../../fs/client/access/unsearchable_parent_dirs.c'),
  'lost_parts': [],
  'reap_window': [],
  'loss_match': files('../../../fs/client/losses/lost_or_deleted_paths.c')}
  test(name, executable('test_' + name, 'test_' + name + '.c', sources,
                        include_directories: [include, include_directories('../../../fs')],
                        link_with: [fs_lib, rules_lib, wire_lib, base_lib], dependencies: [cmocka, jansson]),
       suite: 'unit')
endforeach

# The tables and formats of a mirror.
foreach name, objects : {
  'mirror_formats': toystore_cli.extract_objects(mirror_decoder_sources, receiver_note_decoder_sources),
  'mirror_window': toystore_cli.extract_objects(mirror_window_source),
  'node_cache': toystore_cli.extract_objects(node_cache_source),
  'tree_table': []}
  test(name, executable('test_' + name, 'test_' + name + '.c', objects: objects,
                        include_directories: [include, include_directories('..', '../../../fs')],
                        link_with: [fs_lib, wire_lib, base_lib], dependencies: cmocka), suite: 'unit')
endforeach
