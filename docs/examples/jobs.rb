# A producer and a worker with beaneater (Debian: ruby-beaneater).
# usage: ruby jobs.rb put TEXT | work
# Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
require 'beaneater'

# The work, which must be safe to repeat.
def send_email(text)
  raise 'the mail server refused it' if text == 'fail'

  puts "sending #{text}"
end

$stdout.sync = true
tubes = Beaneater.new(ENV.fetch('QUEUE', '127.0.0.1:11300')).tubes
emails = tubes['emails']

if ARGV[0] == 'put'
  puts "put #{emails.put(ARGV[1], ttr: 60)[:id]}"
  exit
end

loop do
  job = emails.reserve
  begin
    send_email(job.body)
  rescue StandardError => e
    puts "job #{job.id} failed: #{e.message}"
    tubes['coolbeans.errors'].put("error #{job.id} #{e.message}") # each put selects its own tube
    job.release(delay: 0) # the tube's policy delays and limits the retries
    next
  end
  job.delete
end
