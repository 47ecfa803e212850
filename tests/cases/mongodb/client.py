"""Registers with majority writes and linearizable reads."""
import json
import sys

import pymongo
from pymongo.errors import PyMongoError, ServerSelectionTimeoutError

hosts = sys.argv[1].split(",")
if sys.argv[2:] == ["setup"]:
    members = [{"_id": i, "host": h} for i, h in enumerate(hosts)]
    settings = {"electionTimeoutMillis": 1500, "heartbeatIntervalMillis": 500}
    pymongo.MongoClient(hosts[0], directConnection=True).admin.command("replSetInitiate", {"_id": "rs", "members": members, "settings": settings})
    sys.exit()
table = pymongo.MongoClient(hosts, replicaSet="rs", w="majority", journal=True, readConcernLevel="linearizable", retryWrites=False,
                            serverSelectionTimeoutMS=1000, connectTimeoutMS=1000, socketTimeoutMS=2000, heartbeatFrequencyMS=1000).test.registers
for line in sys.stdin:
    r = json.loads(line)
    try:
        if r["f"] == "read":
            answer = {"type": "ok", "value": (table.find_one({"_id": r["key"]}) or {}).get("v")}
        elif r["f"] == "write":
            table.update_one({"_id": r["key"]}, {"$set": {"v": r["value"]}}, upsert=True)
            answer = {"type": "ok"}
        else:
            done = table.update_one({"_id": r["key"], "v": r["value"][0]}, {"$set": {"v": r["value"][1]}})
            answer = {"type": "ok" if done.matched_count else "fail"}
    except PyMongoError as error:
        answer = {"type": "fail" if isinstance(error, ServerSelectionTimeoutError) else "info", "error": str(error)[:100]}
    print(json.dumps(answer), flush=True)
