# A worker that posts each job to a URL, and honors Retry-After.  usage: ruby webhooks.rb HOST:PORT URL
require 'beaneater'
require 'net/http'

queue = Beaneater.new(ARGV[0])
queue.tubes.watch!('webhooks')
loop do
  job = queue.tubes.reserve
  reply = Net::HTTP.post(URI(ARGV[1]), job.body, 'Content-Type' => 'application/json')
  reply.code == '429' ? job.release(delay: reply['Retry-After'].to_i) : job.delete
end
