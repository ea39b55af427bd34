"""The scripted model of the recipes in docs/apps/PYTHON.md. It calls the tool pay, and then repeats the tool's answer."""

from __future__ import annotations

import os
import sys
from typing import Any

ARGUMENTS: dict[str, Any] = {"payee": "ACME", "amount": 1500}
model: Any

if "langgraph" in sys.modules:
    from langchain_core.language_models import BaseChatModel
    from langchain_core.messages import AIMessage
    from langchain_core.outputs import ChatGeneration, ChatResult

    class Chat(BaseChatModel):
        @property
        def _llm_type(self) -> str:
            return "scripted"

        def bind_tools(self, tools: Any, **_: Any) -> Chat:
            assert tools[0].args.keys() == ARGUMENTS.keys(), tools[0].args
            return self

        def _generate(self, messages: Any, *_: Any, **__: Any) -> Any:
            call = {"name": "pay", "args": ARGUMENTS, "id": os.environ["OPERATION"]}
            last = messages[-1]
            answer = AIMessage("the tool says: " + last.content) if last.type == "tool" else AIMessage("", tool_calls=[call])
            return ChatResult(generations=[ChatGeneration(message=answer)])

    model = Chat()
else:
    from agents.testing import ModelStep, ScriptedModel, assistant_message, function_call

    def repeat(call: Any) -> Any:
        [tool] = call.tools
        assert list(tool.params_json_schema["properties"]) == ["invoice", *ARGUMENTS], tool.params_json_schema
        assert tool.description.startswith("Pay an invoice"), tool.description
        return [assistant_message("the tool says: " + call.input[-1]["output"])]

    model = ScriptedModel([
        [function_call("pay", {"invoice": os.environ["OPERATION"], **ARGUMENTS}, call_id=f"call-{os.getpid()}")],
        ModelStep.respond(repeat)])
