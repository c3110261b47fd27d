executable('older_peer', 'older_peer.c', objects: toystore_cli.extract_objects(mirror_decoder_sources, receiver_note_decoder_sources),
  include_directories: include, link_with: [fs_lib, wire_lib, base_lib])

foreach name : ['acknowledged', 'chains', 'changes', 'costs', 'forget_staged', 'losses', 'membership',
                'named_losses', 'parents', 'refusals', 'salvage', 'set_back', 'soak', 'sources']
  test('mirror_' + name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300, env: system_env)
endforeach
test('mirror_acknowledged_small', bash, args: [files('acknowledged.sh'), 'small'], suite: 'system',
     timeout: 300, env: system_env)
test('mirror_memory', bash, args: [files('memory.sh')], suite: 'system', timeout: 600, priority: 1, env: system_env)
