foreach name : ['buckets', 'clients', 'documents', 'listing', 'listing_corrupt', 'listing_cost',
                'listing_older_member', 'listing_rebuilt']
  test('s3_' + name, bash, args: files(name + '.sh'), suite: 'system', timeout: 600, env: system_env)
endforeach
