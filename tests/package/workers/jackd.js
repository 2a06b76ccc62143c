// The same as beaneater.rb.
// usage: node jackd.js NAME STOP
const { existsSync } = require('node:fs')
const { setTimeout } = require('node:timers/promises')
const { JackdClient } = require('jackd')

async function main(name, stop) {
    const queue = new JackdClient({ host: '127.0.0.1', port: 11300, autoReconnect: false })
    await queue.use('work')
    await queue.watch('work')
    await queue.ignore('default')
    for (let n = 1; !existsSync(stop); n++) {
        await queue.put(`${name}-${n}`, { priority: 65536, ttr: 600 })
        console.log(`put ${name}-${n}`)
        const job = await queue.reserve()
        console.log(`done ${job.payload}`)
        await setTimeout(20)
        await queue.touch(job.id)
        await queue.delete(job.id)
    }
    process.exit(0)
}

process.exitCode = 1 // if the connection ends under it
main(...process.argv.slice(2))
