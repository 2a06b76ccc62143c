"""Runs one job of a batch: coolbeans work imports -- python3 batch.py"""
import json
import subprocess
import sys

job = json.load(sys.stdin)
if job.get("last"):
    print(f"{job['batch']} has finished")
elif "rows" in job:  # the fan-out
    for row in range(job["rows"]):
        body = json.dumps({"batch": job["batch"], "row": row})
        subprocess.run(["coolbeans", "put", "imports", body], check=True)
else:
    print(f"importing row {job['row']}")
