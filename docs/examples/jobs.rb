# A producer and a worker with beaneater (Debian: ruby-beaneater).
# usage: ruby jobs.rb put TEXT | work
require 'beaneater'

MAX_ATTEMPTS = 3

$stdout.sync = true
emails = Beaneater.new(ENV.fetch('QUEUE', '127.0.0.1:11300')).tubes['emails']

if ARGV[0] == 'put'
  puts "put #{emails.put(ARGV[1], ttr: 60)[:id]}"
  exit
end

loop do
  job = emails.reserve
  if job.stats.reserves > MAX_ATTEMPTS
    job.bury # it has crashed its workers
    next
  end
  puts "sending #{job.body}" # the work, which must be safe to repeat
  job.delete
end
