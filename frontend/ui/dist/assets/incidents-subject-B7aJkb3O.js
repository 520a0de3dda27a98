import{g as a}from"./index-BJij1kdg.js";const t=(e,o)=>a("api/clew/breakdown",e,o);export{t as g};
