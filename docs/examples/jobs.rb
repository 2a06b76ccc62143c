# A producer and a worker with beaneater (Debian: ruby-beaneater).
# usage: ruby jobs.rb put TEXT | work
require 'beaneater'

MAX_ATTEMPTS = 3
RETRY_SECONDS = 5

# The work, which must be safe to repeat.
def send_email(text)
  raise 'the mail server refused it' if text == 'fail'

  puts "sending #{text}"
end

$stdout.sync = true
emails = Beaneater.new(ENV.fetch('QUEUE', '127.0.0.1:11300')).tubes['emails']

if ARGV[0] == 'put'
  puts "put #{emails.put(ARGV[1], ttr: 60)[:id]}"
  exit
end

loop do
  job = emails.reserve
  if job.stats.reserves > MAX_ATTEMPTS
    job.bury # it has failed, or crashed its worker, too often
    next
  end
  begin
    send_email(job.body)
  rescue StandardError => e
    puts "job #{job.id} failed: #{e.message}"
    job.release(delay: RETRY_SECONDS)
    next
  end
  job.delete
end
